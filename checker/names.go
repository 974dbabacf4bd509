package checker

// The clauses of the contract in docs/durability.md.
const (
	ReadOnceInOrder     = "C1"
	AtomicTransactions  = "C2"
	OffsetsStay         = "C3"
	DeletedStaysDeleted = "C4"
	ClientsSurvive      = "C5"
	EverythingResumes   = "C6"
)

// invariantNames says in a few words what a violation of each invariant means.
var invariantNames = map[string]string{
	"I1":  "replica-logs-differ",
	"I2":  "offset-and-epoch-reused",
	"I3":  "electable-replica-incomplete",
	"I4":  "acknowledged-record-lost",
	"I5":  "consumed-record-changed",
	"I6":  "high-watermark-regressed",
	"I7":  "high-watermark-advanced-early",
	"I8":  "invalid-isr",
	"I9":  "two-leaders-or-votes",
	"I10": "epoch-regressed",
	"I11": "offsets-out-of-order",
	"I12": "wrong-leader-epoch-cache",
	"I13": "wrong-index-entry",
	"I14": "log-bounds-out-of-order",
	"I15": "unflushed-data-marked-clean",
	"I16": "wrong-crash-recovery",
	"I17": "wrong-producer-state",
	"I18": "duplicate-or-skipped-sequence",
	"I19": "wrong-transaction-marker",
	"I20": "wrong-read-committed-result",
	"I21": "hanging-transaction",
	"I22": "transaction-state-not-durable",
	"I23": "compaction-lost-record",
	"I24": "wrong-log-start",
	"I25": "partition-has-two-owners",
	"I26": "wrong-group-generation",
	"I27": "group-state-differs-from-log",
	"I28": "wrong-committed-offset",
	"I29": "wrong-fetch-response",
	"I30": "late-or-wrong-response",
	"I31": "metadata-differs-from-log",
	"I32": "topic-id-mismatch",
	"I33": "reassignment-completed-early",
	"I34": "write-after-disk-failure",
	"I35": "metadata-not-on-majority",
	"I36": "tiered-record-missing",
	"I37": "invalid-manifest",
	"I38": "wrong-state-from-store",
	"I39": "store-failure-spreads",
	"I40": "tiering-does-not-settle",
	"I41": "restore-differs",
	"I42": "quorum-recovery-differs",
	"I43": "share-state-not-durable",
	"I44": "share-record-held-twice",
	"I45": "share-record-returns",
	"I46": "share-record-lost",

	ReadOnceInOrder:     "record-lost-repeated-or-reordered",
	AtomicTransactions:  "transaction-not-atomic",
	OffsetsStay:         "committed-offset-changed",
	DeletedStaysDeleted: "deleted-record-returned",
	ClientsSurvive:      "client-died",
	EverythingResumes:   "application-did-not-resume",
}

// Label returns an invariant's number with its name, such as "I4 acknowledged-record-lost".
// Anything else, such as the name of an anomaly, is returned unchanged.
func Label(invariant string) string {
	if name, ok := invariantNames[invariant]; ok {
		return invariant + " " + name
	}
	return invariant
}
