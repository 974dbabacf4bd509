//go:build linux

package bench

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

const rawReplicaFlag = "raw-replica"

// A raw replica inherits these descriptors.
const (
	logFD           = 3
	upstreamFD      = 4 // the leader's socket to the client, or a follower's socket to the leader
	firstFollowerFD = 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// rawReplica is a process that does the least work that acks=all needs. It has one thread, decodes nothing, and handles all
// requests that have arrived with one system call for each step:
//
//	leader    poll, read the requests, append them, write them to each follower
//	follower  read the requests, append them, write one byte for each as its acknowledgement
//	leader    poll, read the acknowledgements, write the responses
//
// The exported fields come from the parent process. All requests are the same, so their size and CRC are known in advance.
type rawReplica struct {
	RequestBytes int
	CRC          uint32

	Followers int    // 0 for a follower
	Response  []byte // the leader's Produce response
	OffsetAt  int    // the position of the base offset in Response
	Records   int    // in each request

	in               []byte
	received, stored int // positions in the buffer "in"
}

// runRawReplica serves until a peer closes its connection.
func runRawReplica(description string) error {
	var r rawReplica
	if err := json.Unmarshal([]byte(description), &r); err != nil || r.RequestBytes < 1 {
		return fmt.Errorf("--%s is only for the processes that this command starts", rawReplicaFlag)
	}
	r.in = make([]byte, inFlight*r.RequestBytes)
	for fd := upstreamFD; fd < firstFollowerFD+r.Followers; fd++ {
		if err := unix.SetNonblock(fd, false); err != nil {
			return err
		}
	}
	serve := r.follow
	if r.Followers > 0 {
		serve = r.lead
	}
	if err := serve(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// store reads once, and appends the requests that are complete to the log. The result is valid until the next call.
func (r *rawReplica) store() (requests []byte, err error) {
	r.received = copy(r.in, r.in[r.stored:r.received])
	n, err := rawTransfer(unix.SYS_READ, upstreamFD, r.in[r.received:])
	if err != nil {
		return nil, err
	}
	r.received += n
	r.stored = r.received - r.received%r.RequestBytes
	requests = r.in[:r.stored]
	for request := range slices.Chunk(requests, r.RequestBytes) {
		if crc32.Checksum(request, castagnoli) != r.CRC {
			return nil, errors.New("a request has a wrong CRC")
		}
	}
	return requests, rawWrite(logFD, requests)
}

func (r *rawReplica) follow() error {
	acks := make([]byte, inFlight)
	for {
		requests, err := r.store()
		if err != nil {
			return err
		}
		if err := rawWrite(upstreamFD, acks[:len(requests)/r.RequestBytes]); err != nil {
			return err
		}
	}
}

func (r *rawReplica) lead() error {
	sockets := make([]unix.PollFd, 1+r.Followers)
	for i := range sockets {
		sockets[i] = unix.PollFd{Fd: int32(upstreamFD + i), Events: unix.POLLIN}
	}
	acks := make([]byte, inFlight)
	copied := make([]int, r.Followers) // the number of requests that each follower has
	var responses []byte
	for answered := 0; ; {
		if err := rawPoll(sockets); err != nil {
			return err
		}
		if sockets[0].Revents != 0 {
			if err := r.storeAndForward(); err != nil {
				return err
			}
		}
		for i, follower := range sockets[1:] {
			if follower.Revents == 0 {
				continue
			}
			n, err := rawTransfer(unix.SYS_READ, int(follower.Fd), acks)
			if err != nil {
				return err
			}
			copied[i] += n
		}

		responses = responses[:0]
		for ; answered < slices.Min(copied); answered++ {
			binary.BigEndian.PutUint64(r.Response[r.OffsetAt:], uint64(answered*r.Records))
			responses = append(responses, r.Response...)
		}
		if err := rawWrite(upstreamFD, responses); err != nil {
			return err
		}
	}
}

func (r *rawReplica) storeAndForward() error {
	requests, err := r.store()
	for i := 0; err == nil && i < r.Followers; i++ {
		err = rawWrite(firstFollowerFD+i, requests)
	}
	return err
}

// rawTransfer makes one blocking read or write. It bypasses the Go scheduler, which would wake other threads during the wait.
func rawTransfer(call uintptr, fd int, b []byte) (int, error) {
	for {
		n, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		switch {
		case errno == unix.EINTR:
		case errno != 0:
			return 0, errno
		case n == 0:
			return 0, io.EOF
		default:
			return int(n), nil
		}
	}
}

// rawWrite writes all of b. It makes no system call if b is empty.
func rawWrite(fd int, b []byte) error {
	for len(b) > 0 {
		n, err := rawTransfer(unix.SYS_WRITE, fd, b)
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

func rawPoll(sockets []unix.PollFd) error {
	for {
		_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&sockets[0])), uintptr(len(sockets)), 0, 0, 0, 0)
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}
