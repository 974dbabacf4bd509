package api

import (
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/node/internal/failure/stuck"
	"seedlog/node/internal/failure/watchdog"
	"seedlog/node/internal/limits/throttle"
	"seedlog/node/internal/logs/setaside"
	"seedlog/node/internal/rpc/txnrpc"
	"seedlog/node/internal/share/sharefetch"
	"seedlog/node/internal/share/sharelag"
	"seedlog/node/internal/share/sharerpc"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/replica"
)

// Proposer decides what clients and brokers ask of the controller. It is a
// *control.Router on the listeners of brokers, which finds the active controller wherever
// it is, and a *control.Host on those of controllers, which answers that it is not the one.
type Proposer interface {
	// Propose has req (with its Version set, and not changed any more) decided and
	// committed. offset is what quorum.Host.WaitPublished is to wait for, or -1 if that is
	// not known: the decision was made elsewhere.
	Propose(t *task.T, req kmsg.Request, until clock.Instant) (resp kmsg.Response, offset int64, err error)
}

// Deps are the parts of the node that requests are answered from. All are set, but for a
// node that is no broker: there Replicas and Groups are nil, and only a Service of the
// controller role may be made.
type Deps struct {
	RT        task.Runtime
	Disk      disk.Disk
	NodeID    int32
	ClusterID string
	// Config is the newest settings of this broker.
	Config func() *config.Config
	// Image is the newest metadata that this broker's replicas have caught up with.
	Image    func() *meta.Image
	Quorum   *quorum.Host
	Control  Proposer
	Replicas *replica.Manager
	Groups   *coord.Coordinator
	Events   event.Sink
	// Loggers may be nil; then the node has none.
	Loggers event.Loggers
	// Txns may be nil; then transactions are not served.
	Txns *txnrpc.Broker
	// ShareState may be nil; then no share coordinator is available.
	ShareState *sharerpc.Broker
	// ShareLag is set if ShareState is.
	ShareLag *sharelag.Reader
	// ShareFetches may be nil; then share consumers are refused.
	ShareFetches *sharefetch.Manager
	// StreamsServed is called for each heartbeat that a streams group accepts. It may be nil.
	StreamsServed func()
	// CheckSecurity reports whether the TLS and SASL settings of cfg can be loaded; it may be nil.
	CheckSecurity func(t *task.T, cfg *config.Config) error
	// StoreProblem returns a lasting problem with the object store, or nil. It may be nil itself.
	StoreProblem func() error
	// Watchdog knows the broker's partial failures. It may be nil.
	Watchdog *watchdog.Watchdog
	// Reports has what this node and others are stuck in. It may be nil.
	Reports *stuck.Exchange
	// SetAside lists and removes stray folders and backups. It may be nil.
	SetAside *setaside.Keeper
	// Usage is shared by the services of a node. If it is nil, the service has its own.
	Usage *throttle.Usage
	// Rand draws fetch session ids.
	Rand *rand.Rand
	// BrokerEpoch is the epoch of this broker's registration.
	BrokerEpoch func() int64
	// DecodeBytesMax bounds what requests being decoded may take together.
	DecodeBytesMax int64
}
