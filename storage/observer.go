package storage

// Kind is the type of an Event.
type Kind uint8

const (
	// SegmentRolled reports that the log has started a new segment. Event.Offset is that segment's base offset.
	SegmentRolled Kind = iota
	// LogFlushed reports that all records below Event.Offset are durable.
	LogFlushed
	// LogRecovered reports that recovery has verified the offsets [From, Offset), reading Event.Bytes bytes. If
	// Event.Clean is set, the verification was skipped.
	LogRecovered
	// LogCut reports that recovery removed a torn tail of Event.Bytes bytes, which began at Event.Offset.
	LogCut
	// LogTruncated reports that truncation moved the log end offset from Event.From to Event.Offset.
	LogTruncated
	// LogStartMoved reports that the log start offset is now Event.Offset.
	LogStartMoved
	// IndexRebuilt reports that a segment's lost or damaged indexes were rebuilt. Event.Offset is the segment's
	// base offset.
	IndexRebuilt
	// SegmentDeleted reports that the segment with base offset Event.Offset was removed from the log.
	SegmentDeleted
	// LogCorrupt reports damage at the offsets [From, Offset), below the recovery point.
	LogCorrupt
	// LogOffline reports that the log stopped serving because of Event.Err.
	LogOffline
	// DirOffline reports that the directory stopped serving because of Event.Err.
	DirOffline
	// LogCreated and LogDeleted report that a partition's folder was created or deleted.
	LogCreated
	LogDeleted
	// BallastReleased reports that the ballast file, which only reserves space, was freed so that deletions can
	// proceed on a full disk. Event.Bytes is the freed space.
	BallastReleased
	// LogMoved reports that the log has moved to the directory Event.Dir. Event.Offset is its log end offset.
	LogMoved
	// DirFull reports that the directory refuses writes from producers because of Event.Err.
	DirFull
	// DirWritable reports that a directory that was full accepts writes from producers again. Event.Bytes is the
	// free space.
	DirWritable
	// DescriptorsExhausted reports that file operations are waiting for a free file descriptor.
	DescriptorsExhausted
	// ForeignFile reports a file or folder that the broker did not create and leaves untouched. Event.Err names
	// it.
	ForeignFile
	// LogDamaged reports that the offsets [From, Offset) cannot be read because of Event.Err. Event.Bytes is the
	// size of the damage.
	LogDamaged
	// LogRepaired reports that the records at the offsets [From, Offset) were restored from other replicas.
	// Event.Bytes is their size.
	LogRepaired
	// RecordsSetAside reports that the records at the offsets [From, Offset) are moved to a -stray folder because
	// the leader lacks them. Event.Bytes is their size.
	RecordsSetAside
)

// String is the kind in kebab-case.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

var kindNames = [...]string{
	SegmentRolled: "segment-rolled", LogFlushed: "log-flushed", LogRecovered: "log-recovered",
	LogCut: "log-cut", LogTruncated: "log-truncated", LogStartMoved: "log-start-moved",
	IndexRebuilt: "index-rebuilt", SegmentDeleted: "segment-deleted", LogCorrupt: "log-corrupt",
	LogOffline: "log-offline", DirOffline: "dir-offline", LogCreated: "log-created",
	LogDeleted: "log-deleted", BallastReleased: "ballast-released",
	LogMoved: "log-moved",
	DirFull:  "dir-full", DirWritable: "dir-writable", DescriptorsExhausted: "descriptors-exhausted", ForeignFile: "foreign-file",
	LogDamaged: "log-damaged", LogRepaired: "log-repaired", RecordsSetAside: "records-set-aside",
}

// Event reports a change in a Dir or one of its logs. Each Kind documents the fields that it sets.
type Event struct {
	Kind      Kind
	Dir       string
	Topic     string // empty for the events of a whole directory
	Partition int32
	From      int64
	Offset    int64
	Bytes     int64
	Clean     bool
	Err       error
}

// Observer receives the events of a Dir. It must not block or call back into the Dir or its logs. Several
// tasks may call it at once.
type Observer interface {
	Observe(e Event)
}
