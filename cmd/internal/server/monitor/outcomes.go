package monitor

// This file reports how requests ended, and where their time went.

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/metrics"
)

var (
	requestErrors = describe("request_errors_total", "Error codes in responses, counting each partition or other item.", "api", "error")
	produceStages = describe("produce_stage_duration_seconds", "Time of Produce requests in the stages append, sync and replicas.", "stage")
	fetchDuration = describe("fetch_duration_seconds", "Time until a Fetch from a consumer or follower has its response, including long polls.", "from")
	throttleTime  = describe("throttle_duration_seconds", "The delays that quotas imposed on requests.")
	waiting       = describe("waiting_requests", "Produce and Fetch requests in the purgatory.", "api")
)

// usualRefusals lists the errors of Produce that are exported as 0 before they first occur, because Prometheus's rate()
// misses the first increase of a new series.
var usualRefusals = []*kerr.Error{
	kerr.MessageTooLarge, kerr.CorruptMessage, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.NotEnoughReplicas, kerr.RequestTimedOut,
	kerr.TopicAuthorizationFailed, kerr.OutOfOrderSequenceNumber, kerr.KafkaStorageError, kerr.ThrottlingQuotaExceeded,
}

// errorName returns Kafka's name of an error code.
func errorName(code int16) string {
	if code == kerr.NotLeaderForPartition.Code {
		return "NOT_LEADER_OR_FOLLOWER" // kerr has the earlier name
	}
	if known := kerr.TypedErrorForCode(code); known.Code == code {
		return known.Message
	}
	return strconv.Itoa(int(code))
}

func (s scrape) errors(counters *metrics.Errors) {
	counts := map[[2]string]int64{}
	for _, e := range usualRefusals {
		counts[[2]string{kmsg.Produce.Name(), errorName(e.Code)}] = 0
	}
	counts[[2]string{kmsg.Metadata.Name(), kerr.TopicAuthorizationFailed.Message}] = 0 // a producer without any ACL gets no further
	counts[[2]string{kmsg.SASLAuthenticate.Name(), kerr.SaslAuthenticationFailed.Message}] = 0
	for _, e := range counters.Read() {
		counts[[2]string{e.API.Name(), errorName(e.Code)}] += e.Count
	}
	for labels, n := range counts {
		s.counter(requestErrors, float64(n), labels[:]...)
	}
}

func (s scrape) waits(counters *metrics.Node) {
	var appends, syncs, replicas, consumers, followers, throttles metrics.Distribution
	var produces, fetches int64
	for shard := range counters.Requests.All() {
		appends.Add(&shard.Append)
		syncs.Add(&shard.SyncWait)
		replicas.Add(&shard.ReplicaWait)
		consumers.Add(&shard.ConsumerFetch)
		followers.Add(&shard.FollowerFetch)
		throttles.Add(&shard.Throttle)
		produces += shard.WaitingProduces.Load()
		fetches += shard.WaitingFetches.Load()
	}
	s.distribution(produceStages, &appends, "append")
	s.distribution(produceStages, &syncs, "sync")
	s.distribution(produceStages, &replicas, "replicas")
	s.distribution(fetchDuration, &consumers, "consumer")
	s.distribution(fetchDuration, &followers, "follower")
	s.distribution(throttleTime, &throttles)
	s.gauge(waiting, float64(produces), "Produce")
	s.gauge(waiting, float64(fetches), "Fetch")
}
