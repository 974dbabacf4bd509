package coord

import "testing"

// The expected partitions were computed in Java from the group ID's hashCode. The field "kafka" uses Kafka's
// Utils.abs. The field "legacy" uses Seedlog's earlier hash, which clears the sign bit instead.
func TestPartitionOfGroup(t *testing.T) {
	for _, c := range []struct {
		group         string
		kafka, legacy int32
	}{
		{"", 0, 0},
		{"a", 47, 47},
		{"hello", 22, 22},
		{"polygenelubricants", 0, 0},
		{"my-group", 12, 36},
		{"console-consumer-12345", 6, 6},
		{"connect-cluster", 13, 13},
		{"orders-service", 17, 17},
		{"ä", 28, 28},
		{"😀 readers", 47, 1},
	} {
		if kafka, legacy := Partition(c.group, 50), partitionBy(true, c.group, 50); kafka != c.kafka || legacy != c.legacy {
			t.Errorf("%q: partition %d, legacy %d; want %d, %d", c.group, kafka, legacy, c.kafka, c.legacy)
		}
	}
}
