package mirrors

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"seedlog/cmd/internal/cli"
	"seedlog/node/mirror"
)

// lineEvery is the shortest interval between two lines that say what a promotion waits for.
const lineEvery = 5 * time.Second

// progress prints what a promotion waits for. On a terminal it also shows a bar below those lines.
type progress struct {
	out       io.Writer
	bar       *progressbar.ProgressBar // nil without a terminal
	topics    int
	mostSteps int64 // the bar's total: the most work ever left, which grows if producers add to the lag
	line      string
	printedAt time.Time
}

func newProgress(out io.Writer, topics int) *progress {
	p := &progress{out: out, topics: topics, mostSteps: int64(topics)}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		p.bar = progressbar.NewOptions(100, progressbar.OptionSetWriter(out), progressbar.OptionSetWidth(30),
			progressbar.OptionSetPredictTime(false), progressbar.OptionSetRenderBlankState(true), progressbar.OptionClearOnFinish())
	}
	return p
}

func (p *progress) show(waiting []mirror.Topic) {
	var lag int64
	for _, t := range waiting {
		if !promotionBegun(t) {
			lag += lastKnownLag(t)
		}
	}
	line := fmt.Sprintf("Waiting for %d of %d topics%s", len(waiting), p.topics, obstacle(waiting))
	if len(waiting) > 0 && line != p.line && time.Since(p.printedAt) >= lineEvery {
		p.line = line
		p.printedAt = time.Now()
		p.clear()
		fmt.Fprintln(p.out, line)
	}
	if p.bar != nil {
		// The work left is the total lag plus one step per waiting topic, so the bar is not full until the last topic
		// is promoted.
		steps := lag + int64(len(waiting))
		p.mostSteps = max(p.mostSteps, steps)
		p.bar.Describe(fmt.Sprintf("%d offsets to copy", lag))
		_ = p.bar.Set64(100 * (p.mostSteps - steps) / p.mostSteps)
	}
}

// clear erases the bar, so that other output starts on an empty line.
func (p *progress) clear() {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
}

// obstacle returns the first reason to wait as a clause that begins with "; ", or "" if no topic gives a reason.
func obstacle(waiting []mirror.Topic) string {
	for _, t := range waiting {
		if t.Waiting != "" {
			return fmt.Sprintf("; %s: %s", t.Name, cli.Cell(t.Waiting))
		}
	}
	return ""
}
