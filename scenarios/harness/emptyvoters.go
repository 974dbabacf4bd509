package harness

// A voter that has never fetched the metadata is as empty as one with a new disk. If two such voters hear from no other
// node, they form another quorum. This file notices that state, and follows "Diverged metadata" of docs/quorum-recovery.md.

import (
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/disk"
	"seedlog/node/meta"
	"seedlog/scenarios/oracle"
)

// emptyVoters is the state of a cluster in which two voters have lacked the metadata at the same time.
type emptyVoters struct {
	// strangers are the nodes that had no metadata then. Until the faults have ended, they count as damaged, and the
	// metadata that they publish is ignored. A stranger's log can begin with its own records and go on with the cluster's.
	strangers []*Server
	// informed has the strangers that have published one of the cluster's topics.
	informed map[*Server]bool
	// led has the strangers that have become the leader of a quorum.
	led []*Server
	// diverged is set once a node has reported that there are two quorums.
	diverged bool
}

// EditFiles calls edit, which changes the files of the stopped node s.
func (b *BlackBox) EditFiles(s *Server, edit func()) {
	edit()

	empty := slices.DeleteFunc(slices.Clone(b.r.Servers), func(o *Server) bool {
		return hasFetched(o.Disk.List(o.Recovery.LogDirs[0] + "/" + oracle.MetadataDir))
	})
	if s.Voter && slices.Contains(empty, s) && slices.ContainsFunc(empty, func(o *Server) bool { return o != s && o.Voter }) {
		b.r.World.Probe("two-empty-voters")
		b.emptyVoters = emptyVoters{strangers: empty, informed: map[*Server]bool{}}
	}
}

// OfSecondQuorum reports whether a response of the node at addr may come from other metadata than the cluster's. That is so
// if the node has only such metadata. For a request that brokers forward to the controller, it is also so while another quorum
// has a leader, because a broker learns of the divergence only from that leader's first response to a Fetch.
func (v *emptyVoters) OfSecondQuorum(addr string, forwarded bool) bool {
	return slices.ContainsFunc(v.strangers, func(s *Server) bool {
		answers := (forwarded && slices.Contains(v.led, s)) || (!s.ControllerOnly && s.Addr() == addr)
		// A stranger can have the cluster's topics and still belong to another quorum, which only the report shows.
		return answers && (!v.informed[s] || v.diverged)
	})
}

// noteLeader records that the node s has become the leader of a quorum.
func (v *emptyVoters) noteLeader(s *Server) {
	if slices.Contains(v.strangers, s) {
		v.led = append(v.led, s)
	}
}

// hasFetched reports whether the files of a folder show a log that ends above offset 0.
func hasFetched(files []disk.Info) bool {
	return slices.ContainsFunc(files, func(f disk.Info) bool {
		base, isSegment := strings.CutSuffix(f.Name, ".log")
		return isSegment && (f.Size > 0 || strings.Trim(base, "0") != "")
	})
}

// published takes an image that a node has published, unless it may be that of another quorum.
func (b *BlackBox) published(s *Server, image *meta.Image) {
	if slices.Contains(b.strangers, s) {
		b.informed[s] = shareTopic(image, b.Image)
	} else if image.Offset > b.Image.Offset {
		b.Image = image
	}
}

func shareTopic(a, b *meta.Image) bool {
	for topic := range a.Topics() {
		if other := b.Topic(topic.Name); other != nil && other.ID == topic.ID {
			return true
		}
	}
	return false
}

// uniteQuorum waits until the empty voters have joined the cluster. If they have formed another quorum, a node must report
// that, and the operator then keeps the side that has the topics.
func (b *BlackBox) uniteQuorum() bool {
	if len(b.strangers) == 0 {
		return true
	}
	if !b.awaitStrangers() || (b.diverged && !(b.emptyStrangers() && b.awaitStrangers())) {
		return false
	}
	if b.diverged {
		b.r.Failf(checker.Liveness, "metadata-diverged", "is reported again after the remedy")
		return false
	}
	b.emptyVoters = emptyVoters{}
	return true
}

// awaitStrangers starts all nodes, and waits until the strangers have the cluster's topics or a node reports another quorum.
func (b *BlackBox) awaitStrangers() bool {
	r := b.r
	uninformed := func(s *Server) bool { return !b.informed[s] }
	decided := func() bool { return (r.BringUp() && !slices.ContainsFunc(b.strangers, uninformed)) || b.diverged }
	if !r.Require("the empty voters join, or a node reports another quorum", time.Minute, decided) {
		return false
	}
	r.World.Run(func() bool { return b.diverged || r.Aborted() }, operatorPatience)
	return !r.Aborted()
}

// emptyStrangers stops all nodes, gives the strangers empty directories, and starts the kept voters.
func (b *BlackBox) emptyStrangers() bool {
	r := b.r
	r.World.Probe("operator-kept-one-quorum")
	r.NoteFault("", "an operator stops all nodes, and empties those of the other quorum")
	if !b.stopAll() {
		return false
	}
	b.controller, b.controllerEpoch = nil, 0
	b.diverged = false
	b.led = nil
	clear(b.informed)
	for _, s := range b.strangers {
		s.Disk.Wipe()
		s.Replaced = true
		s.RestoreSpace()
		if !r.Cluster.Format(s) {
			return false
		}
	}
	for _, s := range r.Servers {
		if s.Voter && !slices.Contains(b.strangers, s) {
			s.Start()
		}
	}
	r.World.Run(r.Aborted, time.Second)
	return true
}

func (b *BlackBox) stopAll() bool {
	servers := b.r.Servers
	for _, s := range servers {
		s.StopWithCluster()
	}
	if !b.r.Require("every node stops", time.Minute, func() bool { return !slices.ContainsFunc(servers, (*Server).Up) }) {
		return false
	}
	for _, s := range servers {
		s.Crash(false)
	}
	return true
}
