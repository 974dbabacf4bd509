package storage

// Kind is the type of an Event.
type Kind uint8

const (
	// SegmentRolled: Offset is the new segment's base.
	SegmentRolled Kind = iota
	// LogFlushed: everything below Offset is durable.
	LogFlushed
	// LogRecovered: recovery verified the offsets [From, Offset). Event.Bytes is how much it read. Event.Clean
	// means that it skipped the verification.
	LogRecovered
	// LogCut: recovery removed a torn tail that began at Offset. Event.Bytes is its size.
	LogCut
	// LogTruncated: Event.From is the old log end offset, and Event.Offset the new one.
	LogTruncated
	// LogStartMoved: Offset is the new log start.
	LogStartMoved
	// IndexRebuilt: the index files of the segment at Offset were lost or damaged.
	IndexRebuilt
	// SegmentDeleted: the segment at Offset left the log.
	SegmentDeleted
	// LogCorrupt: damage in [From, Offset) below the recovery point.
	LogCorrupt
	// LogOffline: the log stopped serving because of Err.
	LogOffline
	// DirOffline: the directory stopped serving because of Err.
	DirOffline
	// LogCreated, LogDeleted: a partition's folder was created or deleted.
	LogCreated
	LogDeleted
	// BallastReleased: the disk was full, so the ballast file, which only reserves space, was freed to let
	// deletions proceed. Event.Bytes is the freed space.
	BallastReleased
	// LogMoved: the log, which ends at Offset, has moved to the directory Dir.
	LogMoved
	// DirFull: the directory refuses producers because of Err.
	DirFull
	// DirWritable: a full directory accepts producers again. Event.Bytes is the free space.
	DirWritable
	// DescriptorsExhausted: file operations wait for a free descriptor.
	DescriptorsExhausted
	// ForeignFile: Err names a file or folder that the broker did not create and leaves untouched.
	ForeignFile
	// LogDamaged: the offsets [From, Offset) cannot be read because of Err. Event.Bytes is the size of the damage.
	LogDamaged
	// LogRepaired: the offsets [From, Offset) were restored from other replicas. Event.Bytes is their size.
	LogRepaired
	// RecordsSetAside: the records at the offsets [From, Offset) are moved to a -stray folder because the leader
	// lacks them. Bytes is their size.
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
