// Matrix causes the events of the client matrix, verifies that they happened, and reads the topics.
//
//	matrix create|expire|empty|recreate|move|read|producers BROKERS TOPIC...
//	matrix fence BROKERS TRANSACTIONAL_ID...
//
// Read prints "TOPIC PARTITION OFFSET VALUE" for each committed record. Producers prints the topic of each active producer.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions  = 4
	waitTimeout = 2 * time.Minute
	// markerTimeout is the wait for transaction markers. The transaction of a stopped producer stays open for longer.
	markerTimeout = 20 * time.Second
)

var ctx = context.Background()

type cluster struct {
	*kadm.Client
	seeds  kgo.Opt
	topics []string
}

func main() {
	log.SetFlags(0)
	seeds := kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)
	c := cluster{must(kadm.NewOptClient(seeds, kgo.MetadataMinAge(10*time.Millisecond))), seeds, os.Args[3:]}
	map[string]func(){
		"create": c.create, "expire": c.expire, "empty": c.empty, "recreate": c.recreate, "move": c.move, "read": c.read,
		"fence": func() { c.fence(os.Args[3:]) },
		"producers": func() {
			for _, p := range must(c.producers()) {
				fmt.Println(p.Topic)
			}
		},
	}[os.Args[1]]()
}

func (c cluster) create() {
	brokers := must(c.ListBrokers(ctx))
	check(must(c.CreateTopics(ctx, partitions, int16(len(brokers)), nil, c.topics...)).Error())
	await("the topics have leaders", func() error {
		_, err := c.offsets(c.ListEndOffsets)
		return err
	})
	// Sarama waits for __consumer_offsets whenever it finds no transaction coordinator.
	await("the internal topics exist", func() error {
		return errors.Join(c.FindTxnCoordinators(ctx, c.topics...).Error(), c.FindGroupCoordinators(ctx, c.topics...).Error())
	})
}

// expire shortens producer.id.expiration.ms only until the producers are gone, so that none expires while it sends.
func (c cluster) expire() {
	c.setExpiration("1000")
	await("the producers expire", func() error {
		active, err := c.producers()
		if len(active) > 0 {
			return fmt.Errorf("%+v is active", active[0])
		}
		return err
	})
	c.setExpiration("86400000")
}

func (c cluster) setExpiration(ms string) {
	const name = "producer.id.expiration.ms"
	check(must(c.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &ms}}))[0].Err)
	await(name+" changes", func() error {
		brokers, err := c.DescribeBrokerConfigs(ctx, must(c.ListBrokers(ctx)).NodeIDs()...)
		for _, b := range brokers {
			if !slices.ContainsFunc(b.Configs, func(s kadm.Config) bool { return s.Key == name && s.MaybeValue() == ms }) {
				return fmt.Errorf("broker %s has another value", b.Name)
			}
		}
		return err
	})
}

func (c cluster) producers() ([]kadm.DescribedProducer, error) {
	described, err := c.DescribeProducers(ctx, must(c.ListTopics(ctx, c.topics...)).TopicsSet())
	described.EachPartition(func(p kadm.DescribedProducersPartition) { err = errors.Join(err, p.Err) })
	return described.SortedProducers(), err
}

func (c cluster) empty() {
	ends := must(c.offsets(c.ListEndOffsets))
	check(must(c.DeleteRecords(ctx, ends.Offsets())).Error())
	check(differ(must(c.offsets(c.ListStartOffsets)), must(c.offsets(c.ListEndOffsets))))
}

func (c cluster) recreate() {
	before := must(c.ListTopics(ctx, c.topics...))
	check(must(c.DeleteTopics(ctx, c.topics...)).Error())
	await("the topics are deleted", func() error {
		topics, err := c.ListTopics(ctx)
		if slices.ContainsFunc(c.topics, topics.Has) {
			return errors.New("a topic is listed")
		}
		return err
	})
	c.create()
	for name, t := range must(c.ListTopics(ctx, c.topics...)) {
		if t.Err != nil || t.ID == before[name].ID {
			log.Fatalf("%s has no new topic ID: %v", name, t.Err)
		}
	}
}

// move makes the next replica of each partition its preferred leader, and elects it.
func (c cluster) move() {
	var plan kadm.AlterPartitionAssignmentsReq
	var before kadm.TopicDetails
	await("the partitions have leaders", func() (err error) {
		before, err = c.ListTopicsWithInternal(ctx, c.topics...)
		before.EachPartition(func(p kadm.PartitionDetail) { err = errors.Join(err, p.Err) })
		return errors.Join(err, before.Error())
	})
	before.EachPartition(func(p kadm.PartitionDetail) {
		next := slices.Index(p.Replicas, p.Leader) + 1
		plan.Assign(p.Topic, p.Partition, slices.Concat(p.Replicas[next:], p.Replicas[:next]))
	})
	check(must(c.AlterPartitionAssignments(ctx, plan)).Error())
	await("every leader changes", func() error {
		if _, err := c.ElectLeaders(ctx, kadm.ElectPreferredReplica, before.TopicsSet()); err != nil {
			return err
		}
		after, err := c.ListTopicsWithInternal(ctx, c.topics...)
		before.EachPartition(func(p kadm.PartitionDetail) {
			if now, ok := after[p.Topic].Partitions[p.Partition]; !ok || now.Leader < 0 || now.Leader == p.Leader {
				err = fmt.Errorf("%s-%d has leader %d", p.Topic, p.Partition, now.Leader)
			}
		})
		return err
	})
}

// fence ends the open transactions of the IDs, as the start of a new producer does.
func (c cluster) fence(ids []string) {
	for _, id := range ids {
		await(id+" is fenced", func() error {
			cl := must(kgo.NewClient(c.seeds, kgo.TransactionalID(id)))
			defer cl.Close()
			_, _, err := cl.ProducerID(ctx)
			return err
		})
	}
}

// read prints the records from the log start offset to the last stable offset.
func (c cluster) read() {
	var starts, stable kadm.ListedOffsets
	late := time.Now().Add(markerTimeout)
	await("the offsets are listed", func() error {
		var ends kadm.ListedOffsets
		var errs [3]error
		starts, errs[0] = c.offsets(c.ListStartOffsets)
		ends, errs[1] = c.offsets(c.ListEndOffsets)
		stable, errs[2] = c.offsets(c.ListCommittedOffsets)
		if err := errors.Join(errs[:]...); err != nil || time.Now().After(late) {
			return err
		}
		return differ(stable, ends)
	})
	var unread kadm.Offsets
	starts.Each(func(o kadm.ListedOffset) {
		if o.Offset < stable[o.Topic][o.Partition].Offset {
			unread.AddOffset(o.Topic, o.Partition, o.Offset, -1)
		}
	})
	cl := must(kgo.NewClient(c.seeds, kgo.ConsumePartitions(unread.KOffsets()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond)))
	limited, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	out := bufio.NewWriter(os.Stdout)
	for len(unread) > 0 {
		fetches := cl.PollFetches(limited)
		check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				fmt.Fprintf(out, "%s %d %d %s\n", r.Topic, r.Partition, r.Offset, r.Value)
			}
			if r.Offset+1 >= stable[r.Topic][r.Partition].Offset {
				unread.Delete(r.Topic, r.Partition)
			}
		}
	}
	check(out.Flush())
}

// offsets lists one offset of every partition.
func (c cluster) offsets(list func(context.Context, ...string) (kadm.ListedOffsets, error)) (kadm.ListedOffsets, error) {
	listed, err := list(ctx, c.topics...)
	for _, topic := range c.topics {
		if len(listed[topic]) != partitions {
			return nil, errors.Join(err, fmt.Errorf("%s: %w", topic, kerr.UnknownTopicOrPartition))
		}
	}
	return listed, errors.Join(err, listed.Error())
}

func differ(a, b kadm.ListedOffsets) (err error) {
	a.Each(func(o kadm.ListedOffset) {
		if other := b[o.Topic][o.Partition].Offset; o.Offset != other {
			err = fmt.Errorf("%s-%d: offset %d instead of %d", o.Topic, o.Partition, o.Offset, other)
		}
	})
	return err
}

func await(what string, ready func() error) {
	late := time.Now().Add(waitTimeout)
	for err := ready(); err != nil; err = ready() {
		if time.Now().After(late) {
			log.Fatalf("waited %v until %s: %v", waitTimeout, what, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
