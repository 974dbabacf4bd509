package store

import (
	"cmp"
	"context"
	"time"

	"seedlog/cmd/internal/backoff"
)

// SkipIDs makes new IDs continue far above those that the topic has. It is for a recovery that a store cannot notice.
func (s *Store) SkipIDs(ctx context.Context) error {
	return s.skipNow(ctx, "the operator says that the topic was recovered")
}

// recordLosses skips IDs as soon as the topic has shrunk without a sign of a recovery, as when the cluster was started on an old copy
// of its disks. Only the stores that were running know of such a loss, so they must not wait for their next write.
func (s *Store) recordLosses(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.unmarkedLoss:
		}
		for {
			attempt, cancel := context.WithTimeout(ctx, 2*requestTimeout)
			err := s.skipNow(attempt, "")
			cancel()
			if err == nil || !backoff.Sleep(ctx, pollInterval) {
				break
			}
		}
	}
}

// skipNow is a write that only skips IDs. Without a reason, it does so only if the store finds one.
func (s *Store) skipNow(ctx context.Context, reason string) error {
	if err := s.beginWrite(ctx); err != nil {
		return err
	}
	defer s.endWrite()
	for {
		if err := s.Sync(ctx); err != nil {
			return err
		}
		from, err := s.checkWritable(ctx)
		if err == nil {
			_, err = s.skipLostIDs(ctx, from, reason)
		}
		if err != errOvertaken {
			return err
		}
	}
}

// skipLostIDs writes a higher ID to the topic, if the topic may lack schemas or the caller gives a reason.
func (s *Store) skipLostIDs(ctx context.Context, from origin, reason string) (skipped bool, err error) {
	w, next, reason := s.decideSkip(from, reason)
	if w == nil {
		return false, nil
	}
	if err := s.commit(ctx, w); err != nil {
		return false, err
	}
	s.log.Info("registry-ids-skipped", "topic", s.partition.topic, "next", next, "reason", reason)
	return true, nil
}

func (s *Store) decideSkip(from origin, given string) (w *write, next int, reason string) {
	s.slow.RLock()
	defer s.slow.RUnlock()
	epoch := s.partition.current().epoch
	reason = cmp.Or(given, from.doubt(s.last, s.status.Offset, epoch))
	shrunk := s.highestSeen > s.catalog.HighestID()
	if shrunk {
		reason = cmp.Or(reason, "the topic has lost schemas")
	}
	if reason == "" {
		return nil, 0, ""
	}

	skip := s.catalog.SkipAfterLoss
	if given == "" && !shrunk && from.planned(s.last, s.status.Offset, epoch) {
		skip = s.catalog.SkipIDs
	}
	records, next := skip(s.highestSeen, time.Now())
	return s.newWrite(records), next, reason
}
