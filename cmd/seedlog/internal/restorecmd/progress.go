package restorecmd

import (
	"sync"

	"github.com/schollz/progressbar/v3"

	"seedlog/cmd/seedlog/internal/cli"
)

// restoreProgress draws a restore's progress bar. The bar appears with the first update, because the total size
// is unknown before that.
type restoreProgress struct {
	what  string
	quiet bool

	mu   sync.Mutex
	bar  *progressbar.ProgressBar
	done int64
}

// update implements restore.Spec.Progress. Concurrent calls may arrive out of order. A different total means that
// another stage of the restore has begun, which gets its own bar.
func (p *restoreProgress) update(done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if total <= 0 {
		return
	}
	if p.bar == nil || total != p.bar.GetMax64() {
		p.end()
		p.bar, p.done = cli.NewBar(total, p.what, true, p.quiet), 0
	}
	p.done = max(p.done, done)
	_ = p.bar.Set64(min(p.done, total)) // a failure to draw must not stop the restore
}

// end finishes the line of an incomplete bar. It must not run concurrently with update.
func (p *restoreProgress) end() {
	if p.bar != nil && !p.bar.IsFinished() {
		_ = p.bar.Exit()
	}
}
