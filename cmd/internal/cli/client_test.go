package cli

import (
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestBrokersMessageReplacesTheGenericDescription(t *testing.T) {
	err := Detailed(kerr.InvalidPartitions, "2 would not be an increase.")
	if err.Error() != "INVALID_PARTITIONS: 2 would not be an increase." || !errors.Is(err, kerr.InvalidPartitions) {
		t.Errorf("with a message: %v", err)
	}
	if err := Detailed(kerr.InvalidPartitions, ""); err.Error() != kerr.InvalidPartitions.Error() {
		t.Errorf("without a message: %v", err)
	}
}

// The message must distinguish one broker that is down from a cluster that is down.
func TestRefusedConnectionsAreExplained(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	if got := Explain(refused, []string{addr}).Error(); !strings.HasPrefix(got, "a broker of this cluster is down") {
		t.Errorf("beside a broker that answers: %s", got)
	}
	l.Close()
	if got := Explain(refused, []string{addr}).Error(); !strings.HasPrefix(got, "no broker answers at "+addr) {
		t.Errorf("beside none: %s", got)
	}
	if got := Explain(net.ErrClosed, []string{addr}); got != net.ErrClosed {
		t.Errorf("another error: %v", got)
	}
}

func TestExplainBlamesOnlyTheClientsOwnConnections(t *testing.T) {
	quoted := errors.New("no leader: cannot reach two:9093: dial two:9093: connection refused")
	if got := Explain(quoted, nil); got != quoted {
		t.Errorf("a broker's message: %v", got)
	}
	silent := &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
	shards := &kadm.ShardErrors{Name: "ListGroups", Errs: []kadm.ShardError{{Err: silent, Broker: kadm.BrokerDetail{NodeID: 2}}}}
	if got := Explain(shards, nil).Error(); !strings.Contains(got, "node-waiting") || !strings.Contains(got, "no result from broker 2") {
		t.Errorf("a silent broker: %s", got)
	}
}

func TestBootstrapServersMayNameAListener(t *testing.T) {
	got := strings.Join(addresses([]string{"PLAINTEXT://a:1", " SASL_SSL://[::1]:2", "b:3"}), ",")
	if want := "a:1,[::1]:2,b:3"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
