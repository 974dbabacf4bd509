package monitor

import (
	"runtime"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node"
)

var hotWindowSeconds = describe("page_cache_hot_window_seconds", "The age up to which appended records are still in the page cache.", "dir")

type hotWindow struct {
	dir    string
	window time.Duration
}

// readHotWindows returns the hot window of each log directory that has one. It blocks while a disk hangs.
func readHotWindows(rt *live.Runtime, n *node.Node) (list []hotWindow) {
	if runtime.GOOS != "linux" {
		return nil // only the Linux file system adapter can tell which pages are cached
	}
	stats, _ := n.Stats()
	live.Main(rt, func(t *task.T) {
		for _, d := range stats.Dirs {
			if window, ok := d.HotWindow(t); ok {
				list = append(list, hotWindow{d.Path(), window})
			}
		}
	})
	return list
}

func (s scrape) hotWindows(list []hotWindow) {
	for _, w := range list {
		s.gauge(hotWindowSeconds, w.window.Seconds(), labelValue(w.dir))
	}
}
