package produce

import (
	"encoding/json"
	"fmt"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// producedRecord is one line of the output with --format json.
type producedRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// linesShown is how many records get a line of their own before a report sums up.
const linesShown = 10

// report prints the acknowledgements of `seedlog produce`.
type report struct {
	out    io.Writer
	asJSON bool
	sumsUp bool // a person reads the output, and does not type the input

	mu         sync.Mutex
	records    int64
	partitions map[int32]bool
}

func (p *report) add(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.records++
	p.partitions[r.Partition] = true
	switch {
	case p.asJSON:
		_ = json.NewEncoder(p.out).Encode(producedRecord{r.Topic, r.Partition, r.Offset})
	case !p.sumsUp || p.records <= linesShown:
		fmt.Fprintf(p.out, "Produced to partition %d at offset %d.\n", r.Partition, r.Offset)
	}
}

// finish prints the sum, if add has left out lines.
func (p *report) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sumsUp || p.asJSON || p.records <= linesShown {
		return
	}
	where := "one partition"
	if len(p.partitions) > 1 {
		where = fmt.Sprint(len(p.partitions), " partitions")
	}
	fmt.Fprintf(p.out, "Produced %d records in all, to %s.\n", p.records, where)
}
