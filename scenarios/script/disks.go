package script

import (
	"slices"
	"strings"

	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// TwoDirs lists the log directories for scenarios that give a broker two, for example to move a replica
// between them.
var TwoDirs = []string{"/data", "/more"}

// ThreeDirs is TwoDirs plus a third directory.
var ThreeDirs = append(slices.Clone(TwoDirs), "/third")

// LocateReplica searches a server's log directories for the partition folder with the given name, such as
// "t-0". dir is the last directory that has the folder, logs is how many have it, and copied is true if a
// future replica exists.
func LocateReplica(s *harness.Server, name string) (dir string, copied bool, logs int) {
	for _, d := range ThreeDirs {
		for _, info := range s.Disk.List(d) {
			switch {
			case info.Name == name:
				dir = d
				logs++
			case strings.HasPrefix(info.Name, name+".") && strings.HasSuffix(info.Name, "-future"):
				copied = true
			}
		}
	}
	return dir, copied, logs
}

// StopAndCheckLogs stops the broker, and runs the checks of package checker/store on its disk.
func (s *Script) StopAndCheckLogs() {
	s.StopBroker()
	s.Verdict.Merge(s.Recovery.Verdict())
}

// IsSegmentOf returns a matcher for the .log files of a topic's partition 0.
func IsSegmentOf(topic *client.Topic) func(path string) bool {
	return func(path string) bool {
		return strings.Contains(path, "/"+topic.Name+"-0/") && strings.HasSuffix(path, ".log")
	}
}

// SegmentCount counts the segments of a partition's directory.
func (s *Script) SegmentCount(path string) (n int) {
	for _, info := range s.Broker.Disk.List(path) {
		if strings.HasSuffix(info.Name, ".log") {
			n++
		}
	}
	return n
}
