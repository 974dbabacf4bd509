package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testsize"
)

// shell runs client commands, given as one string, against a broker.
type shell struct {
	t    *testing.T
	addr string
}

func (s shell) args(command string) []string { return append(strings.Fields(command), "-b", s.addr) }

// expect runs command and checks its exit code. Its standard output or standard error must contain `want`.
func (s shell) expect(code int, stdin, command, want string) (stdout string) {
	s.t.Helper()
	out, errs, got := runSeedlog(s.t, stdin, s.args(command)...)
	if got != code || !strings.Contains(out+errs, want) {
		s.t.Errorf("%s: exit code %d, want %d and %q: %.500s%s", command, got, code, want, out, errs)
	}
	return out
}

// prints runs command, which must succeed and print exactly `want` to standard output.
func (s shell) prints(command, want string) {
	s.t.Helper()
	if out := s.expect(0, "", command, ""); out != want {
		s.t.Errorf("%s prints %.200q, want %.200q", command, out, want)
	}
}

// start starts a command with pipes for its standard input and output.
func (s shell) start(command string) (*exec.Cmd, io.WriteCloser, io.ReadCloser) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waitTimeout)
	s.t.Cleanup(cancel)
	cmd := seedlogCommand(ctx, s.t, s.args(command)...)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		s.t.Fatal(err)
	}
	return cmd, in, out
}

func TestProduceKeepsTheLinesBeforeAMalformedOne(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t)
	s := shell{t, b.Addr}
	s.expect(1, "a:1\nb:2\nlonely\nc:3\n", `produce -t t -f %k:%v\n`, "line 3")
	s.expect(0, "4\n5", "produce t", "offset 3")
	s.prints("consume -t t -o start -e", "1\n2\n4\n5\n")
	s.expect(0, "", "consume t -e", "Started at the end")
	s.prints("consume t --timeout-ms 1", "")
	// The dump must cope with the running broker's index files, which are preallocated and still empty.
	mustRunSeedlog(t, "log", "dump", filepath.Join(b.Dir, "t-0"))
}

func TestProduceWritesWhatTheTopicAllows(t *testing.T) {
	testsize.FullOnly(t)
	b, _ := runningBroker(t, "message.max.bytes=200")
	s := shell{t, b.Addr}
	s.expect(0, numbers(1, 300), "produce small", "offset 299")
	// A value of 130 bytes just fits the limit of 200: the batch header takes 61 bytes and the record's other
	// fields 9.
	s.expect(0, strings.Repeat("x", 130), "produce small", "offset 300")
	s.expect(1, strings.Repeat("x", 131)+"\nnext", "produce small", "max.message.bytes of small (200); records written: 0")
	s.expect(0, strings.Repeat("x", 5000), "produce small -z gzip", "offset 301")

	s.expect(0, "", "topic create large -c max.message.bytes=5000000", "")
	text := "a\n" + strings.Repeat("x", 3<<20) + "\nb\n"
	s.expect(0, text, "produce large", "offset 2")
	s.prints("consume large -o start -e", text)

	s.expect(0, "", "topic create none -c max.message.bytes=0", "")
	s.expect(1, "a", "produce none", "MESSAGE_TOO_LARGE")
}

func TestSignalsAndClosedPipes(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t)
	s := shell{t, b.Addr}
	cmd, in, out := s.start("produce t")
	fmt.Fprintln(in, 1)
	_, err := bufio.NewReader(out).ReadString('\n')
	if err := errors.Join(err, cmd.Process.Signal(os.Interrupt), cmd.Wait()); cmd.ProcessState.ExitCode() != 130 {
		t.Errorf("produce after SIGINT: %v", err)
	}

	cmd, in, out = s.start("produce t")
	out.Close()
	fmt.Fprint(in, numbers(2, 30_000))
	if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
		t.Errorf("produce into a closed pipe: %v", err)
	}
	s.prints("consume t -o start -e", numbers(1, 30_000))

	cmd, _, out = s.start("consume t -o start")
	if err := errors.Join(out.Close(), cmd.Wait()); err != nil {
		t.Errorf("consume into a closed pipe: %v", err)
	}
}

// Compaction can leave a log whose last batch has offsets but no records.
func TestConsumeEndsAtAnEmptyBatch(t *testing.T) {
	testsize.FullOnly(t)
	b, _ := runningBroker(t)
	shell{t, b.Addr}.expect(0, "1\n2\n", "produce t", "offset 1")
	b.Kill()
	now := time.Now().UnixMilli()
	empty := kmsg.RecordBatch{FirstOffset: 2, Length: 49, Magic: 2, LastOffsetDelta: 4, FirstTimestamp: -1, MaxTimestamp: now, ProducerID: 7}
	empty.CRC = int32(crc32.Checksum(empty.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	file := filepath.Join(b.Dir, "t-0", segmentFile(0, ".log"))
	segment, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, string(empty.AppendTo(segment)))
	b, _ = listeningBroker(t, nil, b.Dir, "offsets.topic.num.partitions=1")
	s := shell{t, b.Addr}
	s.await("", "topic describe t", "End: 7")
	s.prints("consume t -o start -e", "1\n2\n")
	s.prints("consume t -o start -e -g g", "1\n2\n")
}

// await repeats command until it succeeds and its output contains `want`.
func (s shell) await(stdin, command, want string) {
	s.t.Helper()
	eventually(s.t, command+" prints "+want, func() bool {
		out, _, code := runSeedlog(s.t, stdin, s.args(command)...)
		return code == 0 && strings.Contains(out, want)
	})
}
