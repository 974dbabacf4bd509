package diagnose

import "fmt"

// Lag says how far a group has come in one partition that has records.
type Lag struct {
	Partition int32
	// These count records. Uncommitted includes Unfetched.
	Records, Uncommitted, Unfetched int64
}

// ShortCommits explains why a group's commits have not reached the end of a topic. It returns "" if they have.
func ShortCommits(group, topic string, lags []Lag) string {
	var total Lag
	var untouched []int32
	behind := 0
	oneShort := 0
	for _, l := range lags {
		total.Records += l.Records
		total.Uncommitted += l.Uncommitted
		total.Unfetched += l.Unfetched
		if l.Uncommitted > 0 {
			behind++
		}
		if l.Uncommitted == 1 {
			oneShort++
		}
		if l.Uncommitted == l.Records {
			untouched = append(untouched, l.Partition)
		}
	}

	say := func(problem, remedy string) string {
		return fmt.Sprintf("group %q %s. Fix: %s", group, problem, remedy)
	}
	switch {
	case behind == 0:
		return ""
	case total.Unfetched > 0:
		return say(fmt.Sprintf("has not fetched %d of the %d records of topic %q", total.Unfetched, total.Records, topic),
			"if the service is only slow, raise --wait; otherwise check that it still polls, and that auto.offset.reset is earliest")
	case total.Uncommitted == total.Records:
		return say(fmt.Sprintf("has fetched all of topic %q and has never committed an offset, so every start processes the whole topic again", topic),
			"commit the offsets of finished records; with auto-commit, check that the offsets are stored or marked")
	case oneShort == len(lags):
		return say(fmt.Sprintf("stops one record before the end of each partition of topic %q, so every start repeats those records", topic),
			"commit the offset of the last processed record plus one")
	case len(untouched) == behind:
		return say(fmt.Sprintf("has fetched all of topic %q and has never committed an offset of the partitions %v", topic, untouched),
			"commit an offset for each partition of a batch, and not only that of its last record")
	}
	return say(fmt.Sprintf("has fetched all of topic %q and has not committed its last %d records", topic, total.Uncommitted),
		"commit each partition also when no further record comes, also after records without an output, and never with a lower offset than before")
}
