package tests

import (
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/internal/limits/quota"
	"seedlog/node/internal/metatest"
	"seedlog/node/meta"
)

// The test adds quotas from the least specific entity to the most specific, by the precedence in Kafka's
// documentation. Each new quota must override the earlier ones.
func TestTheMostSpecificQuotaApplies(t *testing.T) {
	u, c := "u", "c"
	user, anyUser := meta.QuotaEntity{Type: quota.User, Name: &u}, meta.QuotaEntity{Type: quota.User}
	id, anyID := meta.QuotaEntity{Type: quota.ClientID, Name: &c}, meta.QuotaEntity{Type: quota.ClientID}
	image := meta.Empty()
	for i, entity := range [][]meta.QuotaEntity{{anyID}, {id}, {anyUser}, {anyUser, anyID}, {anyUser, id}, {user}, {user, anyID}, {user, id}} {
		record := &meta.ClientQuotaRecord{Entity: entity, QuotaName: "consumer_byte_rate", Value: float64(i + 1)}
		image, _ = metatest.Append(image, record)
		limits := quota.Resolve(image.Quotas(), "User:u", c)
		got := limits[quota.Fetch]
		byUser := entity[0].Type == quota.User
		byClient := entity[len(entity)-1].Type == quota.ClientID
		if got.Rate != quota.RateOf(record.Value) || (got.Name != "") != byUser || got.ByClient != byClient || limits[quota.Produce].Rate != 0 {
			t.Errorf("level %d: %+v", i, limits)
		}
	}
}

// This is the example from KIP-599. With a burst of 500, a request for 560 mutations leaves a debt of 60,
// which takes 12 seconds to repay at 5 per second.
func TestABucketSavesUpToItsBurst(t *testing.T) {
	var start clock.Instant
	b := quota.NewBucket(quota.Limit{Key: quota.Key{Kind: quota.Mutations}, Rate: quota.RateOf(5)}, config.QuotaWindow{Count: 100, Size: time.Second}, start)
	for _, now := range []clock.Instant{start, start.Add(time.Hour)} {
		b.Refill(quota.RateOf(5), now)
		b.Take(560)
		if b.Debt() != 12*time.Second {
			t.Errorf("the debt is %v", b.Debt())
		}
	}
}

// At a quota of 50 percent, 600 ms of work uses up the allowance for 1.2 s. A new bucket holds the allowance
// for one window of 1 s, so the client is throttled for 200 ms.
func TestRequestTimeIsAPercentageOfOneThread(t *testing.T) {
	b := quota.NewBucket(quota.Limit{Key: quota.Key{Kind: quota.RequestTime}, Rate: quota.RateOf(50)}, config.QuotaWindow{Count: 11, Size: time.Second}, 0)
	b.Take(int64(600 * time.Millisecond))
	if b.Debt() != 200*time.Millisecond {
		t.Errorf("the debt is %v", b.Debt())
	}
}
