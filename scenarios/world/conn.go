package world

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
	"seedlog/clock/task"
	"seedlog/node/peer"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Conn sends the requests of a world's client, one at a time.
type Conn struct{ *peer.Client }

// Call sends a request, and waits up to five seconds for its response.
func (c Conn) Call[R kmsg.Response](t *task.T, addr string, req wire.Request[R]) (resp R, err error) {
	r, err := c.Do(t, addr, req, t.Now().Add(5*time.Second))
	if err != nil {
		return resp, err
	}
	return r.(R), nil
}

// Retry calls step until it succeeds, for up to a minute.
func Retry(t *task.T, step func() error) error {
	for until := t.Now().Add(time.Minute); ; {
		if err := step(); err == nil || t.Now() >= until || !t.Sleep(t.Now().Add(100*time.Millisecond)) {
			return err
		}
	}
}

// Produce writes a batch with acks=1, and returns its base offset.
func (c Conn) Produce(t *task.T, addr, topic string, partition int32, batch []byte) (int64, error) {
	resp, err := c.Call(t, addr, client.ProduceRequest(&client.Topic{Name: topic}, partition, 9, 1, batch))
	if err != nil {
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

// ErrNoBatch means that a Fetch response has neither a batch nor an error.
var ErrNoBatch = errors.New("no batch is served")

// Fetch returns at least one batch, or an error.
func (c Conn) Fetch(t *task.T, addr string, topic [16]byte, partition int32, offset int64) ([]logfile.Batch, error) {
	req, _ := wire.Fetch(13, "", topic, partition, offset)
	req.MinBytes = 1
	req.MaxWaitMillis = 200
	resp, err := c.Call(t, addr, req)
	if err != nil || len(resp.Topics) == 0 {
		return nil, cmp.Or(err, ErrNoBatch)
	}
	got := resp.Topics[0].Partitions[0]
	if batches, _, _ := logfile.Scan(bytes.Clone(got.RecordBatches)); len(batches) > 0 {
		return batches, nil
	}
	return nil, cmp.Or(kerr.ErrorForCode(got.ErrorCode), ErrNoBatch)
}
