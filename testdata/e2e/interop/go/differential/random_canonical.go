package main

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// flatten is like the function flatten, but first makes the response independent of the broker that has sent it.
// It changes resp.
func (a *actor) flatten(resp kmsg.Response) fields {
	if resp == nil {
		return flatten(nil)
	}
	if r, ok := resp.(*kmsg.ListGroupsResponse); ok {
		r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !strings.HasPrefix(g.Group, prefix) })
	}
	if r, ok := resp.(*kmsg.FetchResponse); ok {
		r.Topics = mergeFetchedTopics(r.Topics)
	}
	a.canonicalize("", reflect.ValueOf(resp))
	f := flatten(resp)
	if r, ok := resp.(*kmsg.FetchResponse); ok {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				a.describeContents(f, fmt.Sprintf("Topics[%s].Partitions[%d]", normalize(t.Topic), p.Partition), p.RecordBatches)
			}
		}
	}
	return f
}

// mergeFetchedTopics gives each topic one entry. Kafka lists unknown partitions last, and repeats their topic.
// The function also drops the aborted transactions that begin after the returned records, because they filter nothing.
func mergeFetchedTopics(topics []kmsg.FetchResponseTopic) (merged []kmsg.FetchResponseTopic) {
	for _, t := range topics {
		for i, p := range t.Partitions {
			end := int64(-1)
			for _, h := range completeBatches(p.RecordBatches) {
				end = h.FirstOffset + int64(h.LastOffsetDelta)
			}
			t.Partitions[i].AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions,
				func(aborted kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
					return aborted.FirstOffset > end
				})
		}
		i := slices.IndexFunc(merged, func(m kmsg.FetchResponseTopic) bool { return m.Topic == t.Topic && m.TopicID == t.TopicID })
		if i < 0 {
			merged = append(merged, t)
			continue
		}
		merged[i].Partitions = append(merged[i].Partitions, t.Partitions...)
	}
	return merged
}

// canonicalize replaces generated IDs and the broker's clock in v, which is the field with the given name, and
// sorts its lists.
func (a *actor) canonicalize(name string, v reflect.Value) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.String:
		if alias := a.aliases[v.String()]; alias != "" {
			v.SetString(alias)
		}
	case reflect.Int64:
		if strings.HasSuffix(name, "Timestamp") {
			v.SetInt(canonicalTime(v.Int()))
		}
	case reflect.Struct:
		a.nameTopic(v)
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.Name != "UnknownTags" {
				a.canonicalize(field.Name, v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range v.Len() {
			a.canonicalize(name, v.Index(i))
		}
		a.sortList(v)
	}
}

// canonicalTime counts a timestamp from $time. It maps every reading of a broker's clock to one value.
func canonicalTime(ms int64) int64 {
	switch {
	case ms <= 0:
		return ms
	case ms >= nowMs && ms < nowMs+24*hourMs:
		return hourMs
	}
	return ms - baseTimeMs
}

// nameTopic names a topic after its ID if the response has only the ID, so that flatten can match the topics.
func (a *actor) nameTopic(v reflect.Value) {
	name, id := v.FieldByName("Topic"), v.FieldByName("TopicID")
	if !name.IsValid() || !id.IsValid() || !name.IsZero() || id.IsZero() {
		return
	}
	text := a.topicAlias(id)
	if name.Kind() == reflect.Pointer {
		name.Set(reflect.ValueOf(&text))
		return
	}
	name.SetString(text)
}

// topicAlias also names the IDs that a step has made up, which are text.
func (a *actor) topicAlias(id reflect.Value) string {
	bytes := id.Interface().([16]byte)
	return cmp.Or(a.aliases[bytes], strings.TrimRight(string(bytes[:]), "\x00"))
}

// sortList sorts the lists whose order means nothing, and whose elements flatten matches by position.
func (a *actor) sortList(v reflect.Value) {
	switch list := v.Interface().(type) {
	case []int32:
		slices.Sort(list)
	case []string:
		slices.Sort(list)
	case []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic:
		sortBy(list, func(t kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic) string { return a.aliases[t.TopicID] })
	case []kmsg.JoinGroupResponseMember:
		sortBy(list, func(m kmsg.JoinGroupResponseMember) string { return m.MemberID })
	case []kmsg.DescribeGroupsResponseGroupMember:
		sortBy(list, func(m kmsg.DescribeGroupsResponseGroupMember) string { return m.MemberID })
	case []kmsg.ConsumerGroupDescribeResponseGroupMember:
		sortBy(list, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) string { return m.MemberID })
	case []kmsg.DescribeProducersResponseTopicPartitionActiveProducer:
		sortBy(list, func(p kmsg.DescribeProducersResponseTopicPartitionActiveProducer) int64 { return p.ProducerID })
	case []kmsg.FetchResponseTopicPartitionAbortedTransaction:
		sortBy(list, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) int64 { return t.FirstOffset })
	}
}

func sortBy[T any, K cmp.Ordered](list []T, key func(T) K) {
	slices.SortFunc(list, func(x, y T) int { return cmp.Compare(key(x), key(y)) })
}

// describeContents adds to f what describeBatches leaves out: each batch's producer and timestamps, and a checksum
// of its records unless they are compressed.
func (a *actor) describeContents(f fields, path string, b []byte) {
	if len(b) > 0 && completeBatches(b) == nil {
		f[path+".Fragment"] = "set"
	}
	for _, h := range completeBatches(b) {
		batch := fmt.Sprintf("%s.Batches[%d]", path, h.FirstOffset)
		f[batch+".Producer"] = fmt.Sprintf("%s,epoch=%d,sequence=%d", a.aliases[h.ProducerID], h.ProducerEpoch, h.FirstSequence)
		f[batch+".FirstTimestamp"], f[batch+".MaxTimestamp"] = fmt.Sprint(canonicalTime(h.FirstTimestamp)), fmt.Sprint(canonicalTime(h.MaxTimestamp))
		if h.Attributes&codecMask == 0 {
			f[batch+".Records"] = fmt.Sprintf("%08x", crc32.ChecksumIEEE(h.Records))
		}
	}
}
