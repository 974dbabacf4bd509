package produce

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// linesShown is how many records get a line of their own before a report sums up.
	linesShown = 10
	// linesDelay is how long a line may wait for others. A write for each line would cost more than producing its record.
	linesDelay = 2 * time.Millisecond
)

// report prints the acknowledgements of `seedlog produce`.
type report struct {
	asJSON bool
	sumsUp bool // a person reads the output, and does not type the input

	mu         sync.Mutex
	out        *bufio.Writer // its errors are ignored, because cli.Stdout has noted them
	records    int64
	partitions map[int32]bool // only if sumsUp is set
}

func newReport(out io.Writer, asJSON, sumsUp bool) *report {
	return &report{out: bufio.NewWriterSize(out, 64<<10), asJSON: asJSON, sumsUp: sumsUp && !asJSON, partitions: map[int32]bool{}}
}

func (p *report) add(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.records++
	if p.sumsUp {
		p.partitions[r.Partition] = true
		if p.records > linesShown {
			return
		}
	}

	if p.out.Buffered() == 0 {
		time.AfterFunc(linesDelay, p.flush)
	}
	_, _ = p.out.Write(p.appendLine(p.out.AvailableBuffer(), r))
}

func (p *report) appendLine(to []byte, r *kgo.Record) []byte {
	if p.asJSON {
		to = append(append(to, `{"topic":"`...), r.Topic...) // a broker accepts no topic name that needs escaping
		to = strconv.AppendInt(append(to, `","partition":`...), int64(r.Partition), 10)
		return append(strconv.AppendInt(append(to, `,"offset":`...), r.Offset, 10), "}\n"...)
	}
	to = strconv.AppendInt(append(to, "Produced to partition "...), int64(r.Partition), 10)
	return append(strconv.AppendInt(append(to, " at offset "...), r.Offset, 10), ".\n"...)
}

func (p *report) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.out.Flush()
}

// finish writes the last lines, and the sum if add has left lines out.
func (p *report) finish() {
	defer p.flush()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sumsUp || p.records <= linesShown {
		return
	}
	where := "one partition"
	if len(p.partitions) > 1 {
		where = fmt.Sprint(len(p.partitions), " partitions")
	}
	fmt.Fprintf(p.out, "Produced %d records in all, to %s.\n", p.records, where)
}
