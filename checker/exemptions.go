package checker

// Exemption identifies a reason why a check accepts what it would otherwise report. It excuses one
// key, offset range or time window, never a whole check. Each use calls [Tally.Excuse].
type Exemption uint8

// The exemptions. Each has a row in the table below.
const (
	ExpiredProducer Exemption = iota
	EmptiedByRepair
	DeletedBeforeCopied
	DeposedController
	TruncatedIntoHole
	LoadingCoordinator

	numExemptions
)

// Extent is what one use of an exemption covers.
type Extent string

// The extents.
const (
	OneKey     Extent = "key"
	OneRange   Extent = "offset range"
	TimeWindow Extent = "time window"
)

var exemptions = [numExemptions]struct {
	name   string
	extent Extent
	reason string
}{
	ExpiredProducer: {"expired-producer", OneKey,
		"A log forgets a producer after producer.id.expiration.ms, and then accepts any sequence from it."},
	EmptiedByRepair: {"emptied-by-repair", OneRange,
		"A repair writes an empty batch for an aborted one that compaction had dropped and the other replica still has."},
	DeletedBeforeCopied: {"deleted-before-copied", OneRange,
		"A replica that joins the ISR need not have records below the log start, whose acknowledgement may still be on its way."},
	DeposedController: {"deposed-controller", TimeWindow,
		"Until it learns of its successor, a controller answers requests that change nothing from its last committed metadata."},
	TruncatedIntoHole: {"truncated-into-hole", OneRange,
		"A follower that is truncated to an offset that compaction removed ends at its last batch before that offset."},
	LoadingCoordinator: {"loading-coordinator", TimeWindow,
		"As in Kafka, a group coordinator accepts every Heartbeat while it loads."},
}

// Exemptions lists all exemptions.
func Exemptions() (all []Exemption) {
	for e := range numExemptions {
		all = append(all, e)
	}
	return all
}

func (e Exemption) String() string { return exemptions[e].name }

// Extent returns what one use covers.
func (e Exemption) Extent() Extent { return exemptions[e].extent }

// Reason says why the excused behavior is correct.
func (e Exemption) Reason() string { return exemptions[e].reason }
