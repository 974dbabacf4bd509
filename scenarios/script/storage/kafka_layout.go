package storage

import (
	"encoding/binary"
	"fmt"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// referenceExperiment writes 20,000 records of 200 bytes, in batches of 4 from one idempotent producer. It
// compares the results with those measured on Kafka 4.1.2.
func referenceExperiment(r *harness.Run) {
	r.Set("node.id", "1")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("order-demo", 1, [2]string{"segment.bytes", "1048576"})
		s.Client("20,000 records", func(c *script.Client) {
			id := c.ProducerID()
			for i := range 5000 {
				spec := client.BatchSpec{ProducerID: id, BaseSequence: int32(4 * i)}
				b := script.Batch(c.T.UnixMilli(), spec, 4, 200, 4*i)
				s.Must(len(b) == 897, checker.FilesMatchKafka, "a batch has %d bytes, not 897", len(b))
				offset := c.Write(topic, 0, -1, b)
				s.Must(offset == int64(4*i), checker.FilesMatchKafka, "batch %d got offset %d", i, offset)
			}
			got := c.Fetch(topic, 4730)
			s.Must(len(got.Batches) > 0, checker.FilesMatchKafka, "a fetch at offset 4730 returns no records")
			first := got.Batches[0]
			s.Must(first.Base == 4728 && first.Last == 4731, checker.FilesMatchKafka,
				"a fetch at offset 4730 returns batch %d-%d, want 4728-4731", first.Base, first.Last)
		})
		referenceFiles(s, false)
		s.StopBroker()
		referenceFiles(s, true)
	})
}

var referenceSegments = []int64{0, 4672, 9344, 14016, 18688}

// referenceFiles compares the files in the partition directory with those that Kafka wrote for the same input.
func referenceFiles(s *script.Script, stopped bool) {
	const dir = "/data/order-demo-0/"
	size := func(name string, want int64) {
		got, ok := s.Broker.Disk.Size(dir + name)
		s.Must(ok && got == want, checker.FilesMatchKafka, "%s has %d bytes (exists: %v), but Kafka's has %d", name, got, ok, want)
	}
	total := int64(0)
	for i, base := range referenceSegments {
		name := fmt.Sprintf("%020d", base)
		last := i == len(referenceSegments)-1
		if n, ok := s.Broker.Disk.Size(dir + name + ".log"); ok {
			total += n
		}
		switch {
		case !last:
			size(name+".log", 1_047_696)
			size(name+".index", 1_864)
		case stopped:
			size(name+".log", 294_216)
		default:
			size(name+".log", 294_216)
			size(name+".index", 10_485_760)
			size(name+".timeindex", 10_485_756)
		}
		if base > 0 {
			size(name+".snapshot", 56)
		} else {
			_, there := s.Broker.Disk.Size(dir + name + ".snapshot")
			s.Must(!there, checker.FilesMatchKafka, "there is a producer snapshot at offset 0, where Kafka has none")
		}
	}
	s.Must(total == 4_485_000, checker.FilesMatchKafka, "the log has %d bytes, want 4485000", total)
	size("leader-epoch-checkpoint", 8)
	size("partition.metadata", 43)
	index, _ := s.Broker.Disk.ReadFile(dir + "00000000000000004672.index")
	for i, want := range [][2]uint32{{23, 4485}, {43, 8970}, {63, 13455}} {
		s.Must(len(index) >= 8*(i+1), checker.FilesMatchKafka, "the index has only %d bytes", len(index))
		rel := binary.BigEndian.Uint32(index[8*i:])
		pos := binary.BigEndian.Uint32(index[8*i+4:])
		s.Must(rel == want[0] && pos == want[1], checker.FilesMatchKafka, "index entry %d is %d→%d, Kafka's %d→%d", i, rel, pos, want[0], want[1])
	}
}
