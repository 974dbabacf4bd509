package quota

import (
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/internal/metatest"
	"seedlog/node/meta"
)

// The test adds quotas from the least specific entity to the most specific, by the precedence in Kafka's
// documentation. Each new quota must override the earlier ones.
func TestTheMostSpecificQuotaApplies(t *testing.T) {
	u, c := "u", "c"
	user, anyUser := meta.QuotaEntity{Type: User, Name: &u}, meta.QuotaEntity{Type: User}
	id, anyID := meta.QuotaEntity{Type: ClientID, Name: &c}, meta.QuotaEntity{Type: ClientID}
	image := meta.Empty()
	for i, entity := range [][]meta.QuotaEntity{{anyID}, {id}, {anyUser}, {anyUser, anyID}, {anyUser, id}, {user}, {user, anyID}, {user, id}} {
		record := &meta.ClientQuotaRecord{Entity: entity, QuotaName: "consumer_byte_rate", Value: float64(i + 1)}
		image, _ = metatest.Append(image, record)
		limits := Resolve(image.Quotas(), "User:u", c)
		got := limits[Fetch]
		byUser := entity[0].Type == User
		byClient := entity[len(entity)-1].Type == ClientID
		if got.Rate != RateOf(record.Value) || (got.Name != "") != byUser || got.ByClient != byClient || limits[Produce].Rate != 0 {
			t.Errorf("level %d: %+v", i, limits)
		}
	}
}

// This is the example from KIP-599. With a burst of 500, a request for 560 mutations leaves a debt of 60,
// which takes 12 seconds to repay at 5 per second.
func TestABucketSavesUpToItsBurst(t *testing.T) {
	var start clock.Instant
	b := NewBucket(Limit{Key{Kind: Mutations}, RateOf(5)}, config.QuotaWindow{Count: 100, Size: time.Second}, start)
	for _, now := range []clock.Instant{start, start.Add(time.Hour)} {
		b.Refill(RateOf(5), now)
		b.Take(560)
		if b.Debt() != 12*time.Second {
			t.Errorf("the debt is %v", b.Debt())
		}
	}
}

// At a quota of 50 percent, 600 ms of work uses up the allowance for 1.2 s. A new bucket holds the allowance
// for one window of 1 s, so the client is throttled for 200 ms.
func TestRequestTimeIsAPercentageOfOneThread(t *testing.T) {
	b := NewBucket(Limit{Key{Kind: RequestTime}, RateOf(50)}, config.QuotaWindow{Count: 11, Size: time.Second}, 0)
	b.Take(int64(600 * time.Millisecond))
	if b.Debt() != 200*time.Millisecond {
		t.Errorf("the debt is %v", b.Debt())
	}
}
