package main

import (
	"fmt"
	"syscall"
)

const (
	// The load uses two topics of equal width. The hot one has most of the producer state.
	hotTopic, quietTopic = "hot", "quiet"
	width                = 6
	livePartitions       = 2 * width
	// coldWidth is the number of partitions of the other topics, which the load does not use.
	coldWidth = 100

	// producerPercent of the allowed producer state is used, and hotPercent of that is in the hot topic.
	producerPercent, hotPercent = 60, 75
	// smallestMemory is the lowest limit that the chart recommends.
	smallestMemory = 512 << 20
)

// sizes is the state of each node. Every partition has a replica on every node.
type sizes struct {
	memory                                                    int64 // the limit, in bytes
	producers, transactionalIDs, groups, partitions, segments int
}

func scaledSizes(percent int, memory int64, segments int) sizes {
	memory = max(memory*int64(percent)/100, min(memory, smallestMemory))
	return sizes{
		memory:           memory,
		producers:        int(memory>>10) * producerPercent / 100, // a node allows one entry for each KiB
		transactionalIDs: 20_000 * percent / 100,
		groups:           10_000 * percent / 100,
		partitions:       3_000 * percent / 100,
		segments:         segments * percent / 100,
	}
}

func (s sizes) String() string {
	return fmt.Sprintf("a limit of %d MiB, %d entries of producer state, %d transactional IDs, %d groups, %d partitions, %d segments",
		s.memory>>20, s.producers, s.transactionalIDs, s.groups, s.partitions, s.segments)
}

// key names a state of these sizes.
func (s sizes) key() string { return fmt.Sprintf("%d-%d-%d", s.producers, s.partitions, s.segments) }

// partition names one partition.
type partition struct {
	topic string
	index int32
}

// layout returns the first n partitions: the hot ones, the quiet ones, and then the cold ones.
func layout(n int) (all []partition) {
	for i := range int32(width) {
		all = append(all, partition{hotTopic, i})
	}
	for i := range int32(width) {
		all = append(all, partition{quietTopic, i})
	}
	for i := range n - livePartitions {
		all = append(all, partition{fmt.Sprint("cold-", i/coldWidth), int32(i % coldWidth)})
	}
	return all
}

// fitKafka fails if Kafka, which keeps every segment open, would run out of descriptors.
func (s sizes) fitKafka() error {
	const others = 1500
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	if files.Max < uint64(s.segments+others) {
		return fmt.Errorf("for %d segments, Kafka needs %d open files, but the hard limit is %d: raise it, or lower -segments",
			s.segments, s.segments+others, files.Max)
	}
	return nil
}
