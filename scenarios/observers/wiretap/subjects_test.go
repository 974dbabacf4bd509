package wiretap

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAResultInheritsItsSubjectFromTheRequestAndThePartsAroundIt(t *testing.T) {
	x := &Exchange{
		Request: &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 4}}}},
		Response: &kmsg.OffsetFetchResponse{Topics: []kmsg.OffsetFetchResponseTopic{
			{Topic: "t", Partitions: []kmsg.OffsetFetchResponseTopicPartition{{Partition: 0}, {Partition: 4, ErrorCode: 3}}},
		}},
	}
	first := Subject{Group: "g", Topic: "t", IsPartition: true}
	second := Subject{Group: "g", Topic: "t", IsPartition: true, Partition: 4}

	want := []Result{{Subject: Subject{Group: "g"}}, {Subject: first, Innermost: true}, {Subject: second, Code: 3, Innermost: true}}
	if diff := cmp.Diff(want, x.Results()); diff != "" {
		t.Errorf("results (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]Subject{first, second}, x.Partitions()); diff != "" {
		t.Errorf("partitions (-want +got):\n%s", diff)
	}
}
