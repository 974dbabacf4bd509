//go:build linux

package bench

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/load/driver"
)

// rawCluster is a leader and two followers that each run a [rawReplica], and a client's connection to that leader.
type rawCluster struct {
	dir      string
	listener *net.TCPListener
	client   *driver.Conn
	request  []byte           // the only request that the replicas accept
	replicas []*child.Process // the leader is the last
	logs     []string
}

// start starts the replicas, and builds the request for the topic and the batch.
// The caller must call stop, even after an error.
func (c *rawCluster) start(topic string, batch []byte, records int) (err error) {
	if c.listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
		return err
	}
	defer c.listener.Close()
	if c.client, err = driver.Dial(c.listener.Addr().String()); err != nil {
		return err
	}
	toClient, err := socketFile(c.listener.AcceptTCP())
	if err != nil {
		return err
	}
	defer toClient.Close()

	c.request = c.client.ProduceFrame(topic, -1, batch)
	follower := rawReplica{RequestBytes: len(c.request), CRC: crc32.Checksum(c.request, castagnoli)}
	leader := follower
	leader.Followers = 2
	leader.Records = records
	leader.Response, leader.OffsetAt = produceResponse(topic)

	sockets := []*os.File{toClient}
	for range leader.Followers {
		toFollower, err := c.startFollower(follower)
		if err != nil {
			return err
		}
		defer toFollower.Close()
		sockets = append(sockets, toFollower)
	}
	return c.startReplica(leader, sockets...)
}

// startFollower returns the leader's end of the connection to the new follower.
func (c *rawCluster) startFollower(r rawReplica) (*os.File, error) {
	toLeader, err := socketFile(net.DialTCP("tcp", nil, c.listener.Addr().(*net.TCPAddr)))
	if err != nil {
		return nil, err
	}
	defer toLeader.Close()
	if err := c.startReplica(r, toLeader); err != nil {
		return nil, err
	}
	return socketFile(c.listener.AcceptTCP())
}

func (c *rawCluster) startReplica(r rawReplica, sockets ...*os.File) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	description, err := json.Marshal(r)
	if err != nil {
		return err
	}
	log, err := os.CreateTemp(c.dir, "raw-*")
	if err != nil {
		return err
	}
	defer log.Close()
	c.logs = append(c.logs, log.Name())

	cmd := exec.Command(self, "bench", "limits", "--"+rawReplicaFlag, string(description))
	cmd.ExtraFiles = append([]*os.File{log}, sockets...)
	// A garbage collection could not stop a thread that waits in a raw system call.
	cmd.Env = append(os.Environ(), "GOGC=off", "GODEBUG=asyncpreemptoff=1")
	cmd.SysProcAttr = child.Attributes(syscall.SIGKILL)
	p, err := child.Start(cmd, child.Options{Log: log.Name() + ".stderr"})
	if err != nil {
		return err
	}
	c.replicas = append(c.replicas, p)
	return nil
}

// stop closes the client's connection, which ends the leader and then the followers. It also removes their records.
func (c *rawCluster) stop() (failed error) {
	if c.client != nil {
		c.client.Close()
	}
	for _, p := range c.replicas {
		p.WaitOrKill(time.Minute)
		if err := p.Wait(); err != nil {
			failed = errors.Join(failed, fmt.Errorf("a raw replica ended: %w: %s", err, p.LogTail(1)))
		}
	}
	for _, log := range c.logs {
		failed = errors.Join(failed, os.Remove(log))
	}
	return failed
}

// socketFile turns a new connection into a file that a child process can inherit.
func socketFile(conn *net.TCPConn, err error) (*os.File, error) {
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.File()
}

// produceResponse encodes a successful response for one partition, and returns the position of the base offset in it.
func produceResponse(topic string) (frame []byte, offsetAt int) {
	const marker = math.MaxInt64
	partition := kmsg.NewProduceResponseTopicPartition()
	partition.BaseOffset = marker
	resp := kmsg.ProduceResponse{Version: 12, Topics: []kmsg.ProduceResponseTopic{{Topic: topic, Partitions: []kmsg.ProduceResponseTopicPartition{partition}}}}
	frame = resp.AppendTo(make([]byte, 4+4+1)) // after the size, the correlation ID and the header's tags
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame, bytes.Index(frame, binary.BigEndian.AppendUint64(nil, marker))
}
