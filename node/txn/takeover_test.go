package txn

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// kafkaHistory is what Kafka has left of one transactional id, in which some markers were never written.
type kafkaHistory struct {
	log      []Record
	producer Producer
	version  int16
	// open holds the epoch of each partition's open transaction. owed holds the outcome of those that are complete.
	open map[Partition]int16
	owed map[Partition]bool
}

func (k *kafkaHistory) write(state kmsg.TransactionState, startMs int64, partitions []Partition) {
	v := kmsg.NewTxnMetadataValue()
	v.Version = 1
	v.ProducerID = k.producer.ID
	v.ProducerEpoch = k.producer.Epoch
	v.ClientTransactionVersion = k.version
	v.State = state
	v.StartTimestamp = startMs
	v.TimeoutMillis = 60_000
	v.Topics = []kmsg.TxnMetadataValueTopic{}
	for topic, indexes := range ByTopic(partitions) {
		v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: indexes})
	}
	k.log = append(k.log, Record{encodeKey(id), v.AppendTo(nil)})
}

// drawHistory runs transactions as Kafka's coordinator does. A partition that loses its leader stays without
// one, so it misses that marker and joins no later transaction. The last transaction may stay ongoing.
func drawHistory(t *rapid.T, all []Partition) *kafkaHistory {
	k := &kafkaHistory{producer: Producer{7, 0}, version: rapid.SampledFrom([]int16{0, Version2}).Draw(t, "version"),
		open: map[Partition]int16{}, owed: map[Partition]bool{}}
	count := rapid.Int64Range(1, 5).Draw(t, "transactions")
	for start := range count {
		if rapid.Bool().Draw(t, "new producer") {
			k.producer.Epoch++
			k.write(empty, -1, nil)
		}
		partitions := slices.DeleteFunc(slices.Clone(all), func(p Partition) bool {
			_, down := k.owed[p]
			return down || rapid.Bool().Draw(t, "unused")
		})
		k.write(ongoing, start, partitions)
		for _, p := range partitions {
			k.open[p] = k.producer.Epoch
		}
		if start == count-1 && rapid.Bool().Draw(t, "stays ongoing") {
			break
		}
		commit := rapid.Bool().Draw(t, "commit")
		if k.version == Version2 {
			k.producer.Epoch++
		}
		k.write(map[bool]kmsg.TransactionState{true: prepareCommit, false: prepareAbort}[commit], start, partitions)
		for _, p := range partitions {
			if rapid.IntRange(0, 3).Draw(t, "no leader") == 0 {
				k.owed[p] = commit
			} else {
				delete(k.open, p)
			}
		}
		k.write(map[bool]kmsg.TransactionState{true: completeCommit, false: completeAbort}[commit], start, nil)
	}
	return k
}

func loadHistory(t interface{ Fatal(...any) }, log []Record) (*Shard, Effects) {
	s := NewShard(Config{Version: Version2, IDExpirationMs: 60_000, PrepareWaitMs: 100, WritesMissingMarkers: true})
	for _, r := range log {
		if err := s.Replay(r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	return s, s.Loaded(Now{})
}

func TestATakeoverWritesExactlyTheMissingMarkers(t *testing.T) {
	all := []Partition{{"a", 0}, {"a", 1}, {"b", 0}, {"c", 0}}
	rapid.Check(t, func(t *rapid.T) {
		k := drawHistory(t, all)
		s, fx := loadHistory(t, k.log)
		var commands []func() Command
		admitted, refused := map[Partition]bool{}, false
		run := func(fx Effects) {
			for barrier := false; ; {
				for _, in := range fx.Inspect {
					commands = append(commands, func() Command {
						answered := rapid.IntRange(1, len(in.Partitions)).Draw(t, "answered")
						c := Inspected{Open: map[Partition][]Producer{}}
						if left := in.Partitions[answered:]; len(left) > 0 {
							c.Left = []Inspection{{Partitions: left}}
						}
						for _, p := range in.Partitions[:answered] {
							c.Open[p] = []Producer{{8, 0}}
							if epoch, ok := k.open[p]; ok {
								c.Open[p] = append(c.Open[p], Producer{7, epoch})
							}
						}
						return c
					})
				}
				for _, m := range fx.Missing {
					if !barrier {
						t.Fatalf("%+v is sent without a barrier", m)
					}
					commands = append(commands, func() Command {
						for _, p := range m.Partitions {
							if commit, ok := k.owed[p]; !ok || commit != m.Commit || m.Producer.Epoch < k.open[p] {
								t.Fatalf("%v gets %+v; owed: %v", p, m, k.owed)
							}
							delete(k.owed, p)
							delete(k.open, p)
						}
						return MissingWritten{m.ID, m.Partitions}
					})
				}
				for _, r := range fx.Replies {
					if _, owed := k.owed[all[r.Ticket]]; owed || r.Msg.(Result).Code != 0 {
						t.Fatalf("adding %v gets %+v; owed: %v", all[r.Ticket], r.Msg, k.owed)
					}
					admitted[all[r.Ticket]], k.open[all[r.Ticket]] = true, k.producer.Epoch
				}
				if fx.Record == nil {
					return
				}
				barrier = fx.Record.Value == nil
				if barrier && rapid.IntRange(0, 3).Draw(t, "refused") == 3 {
					refused = refused || string(fx.Record.Key) == checkedKey
					barrier, fx = false, s.Refused(kerr.CoordinatorNotAvailable.Code, Now{})
				} else {
					if string(fx.Record.Key) == checkedKey && len(k.owed) > 0 {
						t.Fatalf("the check is recorded while markers are owed: %v", k.owed)
					}
					k.log = append(k.log, *fx.Record)
					fx = s.Appended(Now{})
				}
			}
		}
		run(fx)
		for i, p := range all { // the producer begins its next transaction meanwhile
			commands = append(commands, func() Command {
				run(s.Handle(Ticket(i), Add{ID: id, Producer: k.producer, Partitions: []Partition{p}, V2: k.version == Version2}, Now{}))
				return Expired{ID: "none"}
			})
		}
		for len(commands) > 0 {
			i := rapid.IntRange(0, len(commands)-1).Draw(t, "next")
			next := commands[i]
			commands = slices.Delete(commands, i, i+1)
			run(s.Handle(0, next(), Now{}))
		}
		if len(k.owed) > 0 || len(admitted) < len(all) {
			t.Fatalf("markers are still missing in %v, and %v were added", k.owed, slices.Collect(maps.Keys(admitted)))
		}
		if _, fx := loadHistory(t, k.log); !refused && len(fx.Inspect) > 0 {
			t.Fatalf("the next coordinator inspects %+v again", fx.Inspect)
		}
	})
}

func TestOwnCompletionsAreNotInspected(t *testing.T) {
	for _, level := range []int16{0, Version2} {
		m := metadata{producer: Producer{7, 0}, nextID: NoProducerID, state: prepareCommit, partitions: orders}
		prepared := Record{encodeKey(id), m.encode(level)}
		s, _ := loadHistory(t, []Record{prepared})
		s.cfg.Version = level
		if _, fx := loadHistory(t, []Record{prepared, *s.Handle(0, MarkersWritten{id}, Now{}).Record}); len(fx.Inspect) > 0 {
			t.Errorf("transaction.version=%d: %+v", level, fx.Inspect)
		}
	}
}

func TestALaterTransactionDoesNotHideAMissingMarker(t *testing.T) {
	k, down := kafkaHistory{producer: Producer{7, 0}}, Partition{"down", 0}
	k.write(prepareCommit, 1, []Partition{down})
	k.write(completeCommit, 1, nil)
	s, _ := loadHistory(t, k.log)
	for _, c := range []Command{Add{ID: id, Producer: k.producer, Partitions: orders}, End{ID: id, Producer: k.producer}, MarkersWritten{id}} {
		k.log = append(k.log, *s.Handle(0, c, Now{}).Record)
		s.Appended(Now{})
	}
	if _, fx := loadHistory(t, k.log); len(fx.Inspect) != 1 || !slices.Contains(fx.Inspect[0].Partitions, down) {
		t.Errorf("the next coordinator inspects %+v", fx.Inspect)
	}
}

func TestACompletionAfterTheCheckedRecordIsInspected(t *testing.T) {
	k := kafkaHistory{producer: Producer{7, 0}}
	k.write(prepareCommit, 1, orders)
	k.log = append(k.log, Record{Key: []byte(checkedKey)})
	k.write(completeCommit, 1, nil)
	if _, fx := loadHistory(t, k.log); len(fx.Inspect) != 1 {
		t.Errorf("the coordinator inspects %+v", fx.Inspect)
	}
}

func TestADeniedInspectionIsNotRecordedAsChecked(t *testing.T) {
	for _, denied := range []bool{false, true} {
		k, other := kafkaHistory{producer: Producer{7, 0}}, Partition{"other", 0}
		k.write(prepareCommit, 1, []Partition{orders[0], other})
		k.write(completeCommit, 1, nil)
		s, _ := loadHistory(t, k.log)
		s.Handle(0, Inspected{Open: map[Partition][]Producer{orders[0]: nil}, Denied: denied}, Now{})
		fx := s.Handle(0, Inspected{Open: map[Partition][]Producer{other: nil}}, Now{})
		if recorded := fx.Record != nil; recorded == denied {
			t.Errorf("denied: %t, recorded as checked: %t", denied, recorded)
		}
	}
}

func TestALaterTransactionDoesNotHideADeniedInspection(t *testing.T) {
	k, denied := kafkaHistory{producer: Producer{7, 0}}, Partition{"denied", 0}
	k.write(prepareCommit, 1, []Partition{denied})
	k.write(completeCommit, 1, nil)
	s, _ := loadHistory(t, k.log)
	s.Handle(0, Inspected{Open: map[Partition][]Producer{denied: nil}, Denied: true}, Now{})
	for _, c := range []Command{Add{ID: id, Producer: k.producer, Partitions: orders}, End{ID: id, Producer: k.producer}, MarkersWritten{id}} {
		k.log = append(k.log, *s.Handle(0, c, Now{}).Record)
		s.Appended(Now{})
	}
	if _, fx := loadHistory(t, k.log); len(fx.Inspect) != 1 || !slices.Contains(fx.Inspect[0].Partitions, denied) {
		t.Errorf("the next coordinator inspects %+v", fx.Inspect)
	}
}

func TestTheCheckedRecordNamesTheEmptyTransactionalID(t *testing.T) {
	if id, m, err := decode([]byte(checkedKey), nil); id != "" || m != nil || err != nil {
		t.Errorf("got %q, %v, %v", id, m, err)
	}
}

func TestAnIDThatExpiresAnswersTheRequestsThatWait(t *testing.T) {
	k := &kafkaHistory{producer: Producer{7, 1}, version: Version2}
	k.write(prepareCommit, 0, orders)
	k.write(completeCommit, 0, nil)
	s, _ := loadHistory(t, k.log)
	expiry := s.ids[id].deadline
	if fx := s.Handle(1, add(k.producer), Now{Mono: expiry - 1}); len(fx.Replies) > 0 {
		t.Fatalf("the request does not wait for the inspection: %+v", fx.Replies)
	}
	s.Handle(0, Expired{id}, Now{Mono: expiry})
	fx := s.Appended(Now{Mono: expiry})
	if len(fx.Replies) != 1 || fx.Replies[0].Msg.(Result).Code != kerr.InvalidProducerIDMapping.Code {
		t.Errorf("got the replies %+v", fx.Replies)
	}
}
