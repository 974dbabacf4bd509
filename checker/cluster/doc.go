// Package cluster checks replicated logs during a run. It builds its own model of the cluster from the bytes
// on the simulated disks and from the responses that clients received.
//
//	metadata logs of all machines --> [Quorum] one committed log --> [State]
//	partition logs of all machines -> [Replicas] one committed log per partition
//	responses to clients -----------> which offsets were reported as committed
//	crashes, elections -------------> which losses are permitted
//
// [Quorum] checks the metadata logs. An offset and epoch identify the same batch on all machines (I2). An
// epoch has one leader, and a voter one vote in it (I9). All logs are equal below the committed end (I31), and
// synced records there are never truncated (I35). A batch is committed once a majority of the voters has
// synced it in the newest epoch.
//
// [State] replays the committed records, and checks I8, I9, I10 and I33 after each batch. It also checks that
// registered nodes support the finalized feature levels, and that metadata.version allows each record's
// version.
//
// [Replicas] checks I2 for partition logs. Each ISR or ELR member that has not lost data in a crash must hold
// the committed log up to the highest reported high watermark (I3, I1). A leader may start below that only in
// the cases that [Replicas.Losses] lists (I4).
//
// The caller scans the disks at elections, at crashes and periodically. A change that is undone between two
// scans is not seen. Partitions with an uncommitted metadata change are skipped. High watermarks are known
// only through [Replicas.Told] and [Replicas.Commits], and compacted logs are checked as they were appended.
package cluster
