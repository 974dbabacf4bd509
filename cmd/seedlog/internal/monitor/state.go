package monitor

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"seedlog/node"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage"
)

var (
	partitionSize = describe("partition_size_bytes", "Size of a replica's log segments.", "topic", "partition")
	highWatermark = describe("partition_high_watermark", "The high watermark, on the leader.", "topic", "partition")
	dirSize       = describe("log_dir_size_bytes", "Size of the partitions in a log directory.", "dir")
	dirOffline    = describe("log_dir_offline", "1 if the log directory has failed.", "dir")
	dirFull       = describe("log_dir_full", "1 if the log directory refuses producers.", "dir")
	coldReads     = describe("cold_read_bytes_total", "Bytes fetched from outside the page cache.", "dir")
	truncated     = describe("series_truncated", "1 if http.metrics.max.series left series out.", "kind")
)

// stateCollector reads a node's state from memory, so scrapes work while a disk hangs.
type stateCollector struct {
	node       *node.Node
	maxSeries  int
	offsets    backgroundReader[committed]
	shareLags  backgroundReader[node.SharePartitionLag]
	hotWindows backgroundReader[hotWindow]
}

// Describe implements prometheus.Collector. It declares nothing, because the metrics depend on the node's state.
func (c *stateCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *stateCollector) Collect(out chan<- prometheus.Metric) {
	s := scrape(out)
	s.single("ready", "1 if /readyz succeeds.", oneIf(c.node.CheckReady() == nil))
	s.single("in_sync", "1 if /readyz/in-sync succeeds.", oneIf(c.node.CheckInSync() == nil))
	s.stuck(c.node.Stuck())
	stats, ok := c.node.Stats()
	if !ok {
		return
	}
	s.single("active_controller", "1 on the active controller.", oneIf(stats.ActiveController))
	s.single("purgatory_requests", "Requests that wait for data or replication.", float64(stats.Purgatory))
	s.single("request_memory_bytes", "Memory held by request frames.", float64(c.node.FrameBytes()))
	s.single("isolated", "1 if the broker is cut off from the cluster.", oneIf(stats.Impairment.Isolated))
	s.single("disk_stalled", "1 if a disk call of the broker hangs.", oneIf(stats.Impairment.DiskStalled))
	s.single("unreachable_brokers", "Unfenced brokers that this broker cannot fetch from.", float64(len(stats.Impairment.Unreachable)))
	replicas := c.node.Replicas()
	s.cluster(stats.Metadata)
	s.listeners(stats.Listeners)
	s.producers(stats.Producers)
	s.certificates(stats.Certificates)
	s.dirs(stats.Dirs, replicas)
	s.hotWindows(c.hotWindows.recent())
	s.setAside(&stats)
	s.replicas(replicas, c.maxSeries)
	s.tiering(stats.ObjectStore, replicas, c.maxSeries)
	s.mirrors(c.node.Mirrors(), c.maxSeries)
	s.backup(c.node.Backup())
	s.shareDelivery(stats.Shares)
	s.groups(c.offsets.recent(), replicas, c.maxSeries)
	s.shareGroups(c.shareLags.recent(), c.maxSeries)
}

func (s scrape) cluster(image *meta.Image) {
	var active, fenced, offline float64
	for b := range image.Brokers() {
		active += oneIf(!b.Fenced)
		fenced += oneIf(b.Fenced)
	}
	for topic := range image.Topics() {
		for _, p := range topic.Partitions {
			offline += oneIf(p.Leader == meta.NoLeader)
		}
	}
	s.single("active_brokers", "Unfenced brokers in the cluster.", active)
	s.single("fenced_brokers", "Fenced brokers in the cluster.", fenced)
	s.single("offline_partitions", "Partitions in the cluster without a leader.", offline)
	s.single("metadata_offset", "The last metadata offset that this node applied.", float64(image.Offset))
}

func (s scrape) dirs(dirs []*storage.Dir, replicas []*replica.Partition) {
	sizes := map[*storage.Dir]int64{}
	for _, p := range replicas {
		sizes[p.Log().Dir()] += p.Log().Size()
	}
	for _, d := range dirs {
		path := labelValue(d.Path())
		cold, _ := d.ColdReads()
		s.gauge(dirSize, float64(sizes[d]), path)
		s.gauge(dirOffline, oneIf(d.Err() != nil), path)
		s.gauge(dirFull, oneIf(d.Full()), path)
		s.counter(coldReads, float64(cold), path)
	}
}

func (s scrape) replicas(replicas []*replica.Partition, maxSeries int) {
	var leaders, underReplicated, underMinISR, damaged, lagRecords, lagSeconds, unstable float64
	for i, p := range replicas {
		stats := p.Stats()
		offsets := p.Log().Offsets()
		leaders += oneIf(stats.Leads)
		underReplicated += oneIf(stats.UnderReplicated)
		underMinISR += oneIf(stats.UnderMinISR)
		damaged += oneIf(p.Log().NeedsRepair())
		lagRecords = max(lagRecords, float64(stats.LagRecords))
		lagSeconds = max(lagSeconds, stats.Lag.Seconds())
		unstable = max(unstable, float64(offsets.HighWatermark-offsets.LastStable))
		if i >= maxSeries {
			continue
		}
		topic, index := labelValue(p.Topic()), strconv.Itoa(int(p.Key().Partition))
		s.gauge(partitionSize, float64(p.Log().Size()), topic, index)
		if stats.Leads {
			s.gauge(highWatermark, float64(offsets.HighWatermark), topic, index)
		}
	}
	s.gauge(truncated, oneIf(len(replicas) > maxSeries), "partition")
	s.single("replicas", "Replicas on this broker.", float64(len(replicas)))
	s.single("leader_partitions", "Partitions that this broker leads.", leaders)
	s.single("under_replicated_partitions", "Led partitions with a replica outside the ISR.", underReplicated)
	s.single("under_min_isr_partitions", "Led partitions below min.insync.replicas.", underMinISR)
	s.single("damaged_replicas", "Replicas that wait for repair.", damaged)
	s.single("replica_max_lag_records", "The most records that a follower of this broker lacks.", lagRecords)
	s.single("replica_max_lag_seconds", "The longest time by which a follower is behind its leader.", lagSeconds)
	s.single("last_stable_offset_max_lag_records", "The most records that an open transaction holds back in a partition.", unstable)
}
