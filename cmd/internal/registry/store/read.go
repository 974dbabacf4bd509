package store

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/catalog"
)

// skippedLogged is how many skipped records get a line in the log.
const skippedLogged = 20

// readToEnd replays the records up to the high watermark that the partition has now.
func (s *Store) readToEnd(ctx context.Context) error {
	status := s.Status()
	end, err := s.partition.end(ctx)
	if err != nil {
		return err
	}
	if end < status.Offset {
		return s.partition.lost("it ends at offset %d, but had records up to %d", end, status.Offset)
	}
	for offset := status.Offset; offset < end; {
		var records []*kgo.Record
		if records, offset, err = s.partition.fetch(ctx, offset); err != nil {
			return err
		}
		s.replay(records, offset)
	}
	return nil
}

func (s *Store) replay(records []*kgo.Record, next int64) {
	s.slow.Lock()
	defer s.slow.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		token, void := originOf(r)
		s.last = lastRecord{offset: r.Offset, producerID: r.ProducerID, epoch: r.LeaderEpoch, foreign: token == "", void: void}
		if s.write != nil && token == s.write.token && !void {
			s.write.landed = true
		}
		if token == "" && s.status.Loaded {
			s.noteForeign(r)
		}
		if void {
			s.catalog.Void(toCatalog(r))
			s.skip(r, errors.New("it was decided on an older state of the topic"))
		} else if err := s.catalog.Apply(toCatalog(r), catalog.Origin{Foreign: token == "", TimestampMs: r.Timestamp.UnixMilli()}); err != nil {
			s.skip(r, err)
		}
	}
	s.status.Offset = next
}

func (s *Store) skip(r *kgo.Record, reason error) {
	s.status.Skipped++
	if s.status.Skipped <= skippedLogged {
		s.log.Warn("registry-record-skipped", "topic", r.Topic, "offset", r.Offset, "error", reason)
	}
}

func (s *Store) noteForeign(r *kgo.Record) {
	if time.Since(s.status.ForeignWrite) > ForeignQuiet {
		s.log.Warn("registry-foreign-writer", "topic", r.Topic, "offset", r.Offset)
	}
	s.status.ForeignWrite = time.Now()
}
