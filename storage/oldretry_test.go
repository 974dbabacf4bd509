package storage

import (
	"errors"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/storage/logtest"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// A producer retries a batch that compaction has removed. Without a snapshot that remembers the batch, nothing shows
// that it had the same records.
func TestARetryOfACompactedBatchIsADuplicateIfItIsRemembered(t *testing.T) {
	for _, replayed := range []bool{false, true} {
		m := newMachine(t, 1)
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{Compact: true}))
			send := func(sequence int32) error {
				_, err := l.Append(t, 0, logtest.KeyedBatch(t.UnixMilli(), idempotent(7, 0, sequence), "a=1"), Client)
				return err
			}
			restartWithout := func(suffix string) {
				check(l.Dir().CloseClean(t, 1))
				for _, in := range m.d.List(lossFolder) {
					if strings.HasSuffix(in.Name, suffix) {
						m.d.RemoveFile(lossFolder + "/" + in.Name)
					}
				}
				l = loadLoss(t, env, true)
			}
			check(errors.Join(send(0), send(1), send(2)))
			sealKeyed(t, l)
			want := error(nil) // compaction keeps the headers of the batches that the producer state has
			if !replayed {
				restartWithout(".producers")
				want = producer.ErrOutOfOrder
			}
			compactNow(t, l)
			if replayed { // rebuild the producer state from the compacted log alone, as a replica that copies the log must
				restartWithout(".snapshot")
			}
			end, err := l.LogEndOffset(), send(1)
			ensure(errors.Is(err, want) && l.LogEndOffset() == end, "replayed=%t: the retry gets %v", replayed, err)
			ensure(errors.Is(send(4), producer.ErrOutOfOrder), "a gap is accepted")
		})
	}
}

// Sarama can give used sequences to new records.
func TestAnOldSequenceWithOtherRecordsIsOutOfOrder(t *testing.T) {
	for _, between := range []int32{0, 3, 200} {
		newMachine(t, 1).boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			send := func(id int64, sequence int32, record string) error {
				_, err := l.Append(t, 0, logtest.KeyedBatch(1000, idempotent(id, 0, sequence), record), Client)
				return err
			}
			for sequence := range int32(8) {
				check(send(7, sequence, "a=1"))
				for i := range between {
					check(send(8, sequence*between+i, "b=1"))
				}
			}
			for sequence := range int32(3) {
				ensure(send(7, sequence, "a=1") == nil, "the retry of sequence %d is not recognized", sequence)
				ensure(errors.Is(send(7, sequence, "a=2"), producer.ErrOutOfOrder), "other records are acknowledged as sequence %d", sequence)
			}
		})
	}
}

func TestAnOldSequenceIsAcknowledgedOnlyWithItsOriginal(t *testing.T) {
	nothing := func(*task.T, *Log) {}
	deleteAll := func(t *task.T, l *Log) {
		l.SetHighWatermark(l.LogEndOffset())
		must(l.Cleanup().DeleteRecords(t, -1))
	}
	for name, c := range map[string]struct {
		cfg            Config
		between, after func(*task.T, *Log) // run after the first batch, and after the last
		found          bool
	}{
		"staged":               {Config{FlushMessages: 1}, nothing, nothing, true},
		"in an older segment":  {Config{}, func(t *task.T, l *Log) { writeProduced(t, l, 0, "p | p p | p") }, nothing, true},
		"with an append time":  {Config{TimestampType: LogAppendTime}, nothing, nothing, true},
		"below the log start":  {Config{}, nothing, deleteAll, true},
		"in a deleted segment": {Config{}, func(t *task.T, l *Log) { check(l.Roll(t)) }, deleteAll, false},
		"compacted":            {Config{Compact: true}, nothing, func(t *task.T, l *Log) { sealKeyed(t, l); compactNow(t, l) }, false},
		"behind a large batch": {Config{}, func(t *task.T, l *Log) {
			must(l.Append(t, 0, logtest.Batch(5000, 200, 1000, func(*record.Options) {}), Client))
		}, nothing, true},
		"far behind": {Config{}, func(t *task.T, l *Log) {
			for range 20 {
				must(l.Append(t, 0, logtest.KeyedBatch(1000, func(*record.Options) {}, "b="+strings.Repeat("x", 500_000)), Client))
			}
		}, nothing, true},
	} {
		t.Run(name, func(t *testing.T) {
			newMachine(t, 1).boot(func(t *task.T, env Env) {
				l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, c.cfg))
				send := func(sequence int32, timestamp int64, record string) (AppendInfo, error) {
					return l.Stage(t, 0, logtest.KeyedBatch(timestamp, idempotent(7, 0, sequence), record))
				}
				must(l.Append(t, 0, logtest.KeyedBatch(1000, idempotent(8, 0, 0), "b=1"), Client))
				for sequence := range int32(7) {
					must(send(sequence, 1000, "a=1"))
					if sequence == 0 {
						c.between(t, l)
					}
				}
				c.after(t, l)
				info, err := send(0, 1000, "a=1")
				if c.found {
					ensure(err == nil && info.Duplicate && info.BaseOffset == 1, "the retry gets %+v, %v", info, err)
				} else {
					expectErr("the retry", err, producer.ErrOutOfOrder)
				}
				_, err = send(0, 1000, "a=2")
				expectErr("another value", err, producer.ErrOutOfOrder)
				_, err = send(0, 2000, "a=1")
				expectErr("another timestamp", err, producer.ErrOutOfOrder)
			})
		})
	}
}

// Another producer writes 100 KB every 100 ms: 4 MB before the original, and usually 10 MB after it.
func TestAnOldRetryIsFoundAmongTheBatchesOfABusyPartition(t *testing.T) {
	const hourMs = 3_600_000
	value := "b=" + strings.Repeat("x", 100_000)
	appendTime := Config{TimestampType: LogAppendTime}
	rolled := Config{SegmentBytes: 450_000}
	for name, c := range map[string]struct {
		cfg             Config
		skewMs, firstMs int64 // added to the timestamps of the retrying producer, and to the log's first
		elections       int32 // the first comes three batches after the original
		near, refused   bool  // near: only 6 MB follow the original
	}{
		"equal clocks":                            {},
		"a clock that is a second behind":         {skewMs: -1000},
		"a clock that is ahead":                   {skewMs: hourMs},
		"append time":                             {cfg: appendTime, skewMs: -500},
		"rolled segments":                         {cfg: rolled, skewMs: -1000},
		"an old segment with a future timestamp":  {cfg: rolled, firstMs: hourMs},
		"old timestamps and an election":          {skewMs: -hourMs, elections: 1},
		"a slow clock, rolls and two elections":   {cfg: rolled, skewMs: -10_000, elections: 2},
		"append time, a fast clock and elections": {cfg: appendTime, skewMs: 2000, elections: 2},
		"old timestamps within the bound":         {skewMs: -hourMs, near: true},
		"old timestamps beyond the bound":         {skewMs: -hourMs, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			newMachine(t, 1).boot(func(t *task.T, env Env) {
				l, epoch := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, c.cfg)), int32(0)
				fill := func(batches int, aheadMs int64) {
					for range batches {
						must(l.Append(t, epoch, logtest.KeyedBatch(t.UnixMilli()+aheadMs, func(*record.Options) {}, value), Client))
						t.Sleep(t.Now().Add(100 * time.Millisecond))
					}
				}
				fill(1, c.firstMs)
				fill(39, 0)
				timestamp := t.UnixMilli() + c.skewMs
				send := func(sequence int32, record string) (AppendInfo, error) {
					return l.Append(t, epoch, logtest.KeyedBatch(timestamp, idempotent(7, 0, sequence), record), Client)
				}
				original := must(send(0, "a=1"))
				fill(3, 0)
				epoch = min(1, c.elections)
				fill(57, 0)
				epoch = c.elections
				if !c.near {
					fill(40, 0)
				}
				for sequence := range int32(producer.BatchesKept) {
					must(send(1+sequence, "a=1"))
				}
				info, err := send(0, "a=1")
				if c.refused {
					expectErr("the retry", err, producer.ErrOutOfOrder)
				} else {
					ensure(err == nil && info.BaseOffset == 40 && info.LogAppendTimeMs == original.LogAppendTimeMs, "the retry gets %+v, %v", info, err)
				}
				_, err = send(0, "a=2")
				expectErr("another value", err, producer.ErrOutOfOrder)
			})
		})
	}
}

// Each gap ends a segment, and each segment is too large for one step of the search. The timestamps do not lead to the original.
func TestOffsetGapsAfterTheOriginalDoNotEndTheSearch(t *testing.T) {
	newMachine(t, 1).boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		send := func(sequence int32) (AppendInfo, error) {
			return l.Append(t, 0, logtest.KeyedBatch(1000, idempotent(7, 0, sequence), "a=1"), Client)
		}
		must(send(0))
		for range 4 {
			for _, gap := range []int64{1 << 32, 0, 0, 0, 0} {
				other := logtest.KeyedBatch(500, func(*record.Options) {}, "b="+strings.Repeat("x", 280_000))
				record.Stamp(other, l.LogEndOffset()+gap, 0)
				must(l.AppendFollower(t, other))
			}
		}
		for sequence := range int32(5) {
			must(send(1 + sequence))
		}

		info, err := send(0)
		ensure(err == nil && info.Duplicate && info.BaseOffset == 0, "the retry gets %+v, %v", info, err)
	})
}

func TestLargeBatchesBeforeTheOriginalDoNotEndTheSearch(t *testing.T) {
	for _, c := range []struct{ bytes, before, between int }{{900_000, 20, 1}, {100_000, 100, 45}} {
		newMachine(t, 1).boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			fill := func(batches int) {
				for range batches {
					must(l.Append(t, 0, logtest.KeyedBatch(1000, func(*record.Options) {}, "b="+strings.Repeat("x", c.bytes)), Client))
				}
			}
			send := func(sequence int32) (AppendInfo, error) {
				return l.Append(t, 0, logtest.KeyedBatch(1000, idempotent(7, 0, sequence), "a=1"), Client)
			}
			fill(c.before)
			must(send(0))
			fill(c.between)
			for sequence := range int32(5) {
				must(send(1 + sequence))
			}
			info, err := send(0)
			ensure(err == nil && info.Duplicate && info.BaseOffset == int64(c.before), "%+v: the retry gets %+v, %v", c, info, err)
		})
	}
}

func TestARetryBelowTheFirstSegmentIsRecognizedWithAnotherReplicasState(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{Tiered: true}))
		batch := func(sequence int32) []byte { return logtest.KeyedBatch(1000, idempotent(7, 0, sequence), "a=1") }
		for sequence := range int32(3) {
			must(l.Append(t, 0, batch(sequence), Client))
		}
		peer := must(l.Producers().Export(t, 3))
		excerpt := l.Producers().Excerpt(7, 2)
		check(l.Tier().RestartAfter(t, RemotePrefix{End: 3, Producers: producer.Abridge(peer.FullSnapshot())}))

		_, err := l.Append(t, 0, batch(1), Client)
		below, lacks := l.Producers().MayLack(batch(1))
		ensure(errors.Is(err, producer.ErrOutOfOrder) && lacks && below == 3, "error %v, may lack %t below %d", err, lacks, below)
		_, lacks = l.Producers().MayLack(batch(5))
		ensure(!lacks, "a gap is taken for a retry")

		l.Producers().Extend(excerpt)
		info := must(l.Append(t, 0, batch(1), Client))
		ensure(info.Duplicate && info.LastOffset == 1 && l.LogEndOffset() == 3, "the retry gets %+v", info)
	})
}

func TestNoBatchOvertakesItsTruncatedPredecessors(t *testing.T) {
	for _, kept := range []int64{0, 1} {
		newMachine(t, 1).boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			send := func(epoch int32, id int64, sequence int32) error {
				_, err := l.Stage(t, epoch, logtest.KeyedBatch(1000, idempotent(id, 0, sequence), "a=1"))
				return err
			}
			check(errors.Join(send(0, 8, 0), send(0, 7, 0), send(0, 7, 1), l.Syncer().Flush(t), l.TruncateTo(t, kept)))
			err := send(2, 7, 2)
			ensure(errors.Is(err, producer.ErrUnconfirmed), "%d records kept: the next batch gets %v", kept, err)
			check(errors.Join(send(2, 7, 0), send(2, 7, 1), send(2, 7, 2)))
		})
	}
}

// A start of Kafka removes the snapshot at the first segment, so only later snapshots have the producers before it.
func TestAnExportHasTheProducersThatOnlyALaterSnapshotKnows(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		for id := range int64(2) {
			must(l.Append(t, 0, logtest.KeyedBatch(t.UnixMilli(), idempotent(id, 0, 0), "a=1"), Client))
			check(l.Roll(t))
		}
		l.SetHighWatermark(2)
		must(l.Cleanup().DeleteRecords(t, 1))
		check(l.Dir().CloseClean(t, 1))
		for _, in := range m.d.List(lossFolder) {
			if strings.HasSuffix(in.Name, "01.snapshot") || strings.HasSuffix(in.Name, "01.producers") {
				m.d.RemoveFile(lossFolder + "/" + in.Name)
			}
		}
		state := must(loadLoss(t, env, true).Producers().Export(t, 1))
		_, known := state.Entry(0)
		ensure(known && state.Len() == 1 && !state.Incomplete(), "the export has %+v, and is incomplete: %t", state.Entries(), state.Incomplete())
	})
}
