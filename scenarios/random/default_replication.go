package random

import (
	"time"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/scenarios/harness"
)

// brokersAwaitedFor is how long a new cluster waits for its brokers before it creates a topic, as in docs/configuration.md.
const brokersAwaitedFor = 5 * time.Second

// defaultReplication checks that the topics of a run without settings could have survived the loss of any one disk. The
// run's own faults seldom take the very disk that has the only copy of a record.
type defaultReplication struct {
	r      *harness.Run
	newest *meta.Image
	// fewer has the topics that were created after the wait, but before all brokers had registered, with the number of those that had.
	// Lost connections can delay a registration that long, and the controller knows nothing of that broker.
	fewer map[meta.UUID]int
}

// watchDefaultReplication must be called before the run creates its nodes.
func watchDefaultReplication(r *harness.Run) *defaultReplication {
	d := &defaultReplication{r: r, newest: meta.Empty(), fewer: map[meta.UUID]int{}}
	r.OnFact(func(_ *harness.Server, fact any) {
		if f, ok := fact.(quorum.Publishing); ok && f.Image.Offset > d.newest.Offset {
			d.published(f.Image)
		}
	})
	return d
}

func (d *defaultReplication) published(image *meta.Image) {
	if brokers := d.newest.NumBrokers(); brokers < 3 && time.Duration(d.r.World.Now()) >= brokersAwaitedFor {
		for topic := range image.Topics() {
			if d.newest.TopicByID(topic.ID) == nil {
				d.fewer[topic.ID] = brokers
			}
		}
	}
	d.newest = image
}

func (d *defaultReplication) judge() {
	r := d.r
	image := r.BlackBox.Image
	if len(r.BrokerNodes) == 1 || r.Aborted() {
		return
	}
	for _, created := range r.Topics {
		topic := image.Topic(created.Name)
		if topic == nil {
			continue
		}
		minISR, _ := image.Config(meta.BrokerResource, "").Get(meta.MinISRSetting)
		if own, ok := image.Config(meta.TopicResource, topic.Name).Get(meta.MinISRSetting); ok {
			minISR = own
		}
		replicas := len(topic.Partitions[0].Replicas)
		if brokers, early := d.fewer[topic.ID]; early && replicas < 3 && replicas >= brokers {
			continue
		}
		if replicas != 3 || minISR != "2" {
			r.Failf(checker.ReadOnceInOrder, topic.Name, "without settings, it has %d replicas and min.insync.replicas=%s on three brokers", replicas, minISR)
		}
	}
}
