package nettest

import (
	"errors"
	"fmt"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

// file creates a file with n bytes of a test pattern that depends on salt. It returns the open file and its
// content.
func (e *env) file(t *task.T, name string, n int, salt byte) (disk.File, []byte, error) {
	f, err := e.Disk.Open(t, e.Dir+"/"+name, disk.CreateNew)
	if err != nil {
		return nil, nil, err
	}
	content := pattern(n, salt)
	_, err = f.WriteAt(t, content, 0)
	return f, content, err
}

// released returns an error unless every file range in parts has been released.
func released(parts []net.Part) error {
	for i, p := range parts {
		if p.File == nil {
			continue
		}
		if p.File.Begin() {
			p.File.End()
			return fmt.Errorf("part %d: its range is still pinned after the write", i)
		}
	}
	return nil
}

func bigRange(e *env, t *task.T) error {
	p, err := e.connect(t)
	if err != nil {
		return err
	}
	defer p.close()
	f, content, err := e.file(t, "big", e.Window+54321, 5)
	if err != nil {
		return err
	}
	defer f.Close(t)
	parts := []net.Part{{Bytes: []byte("head")}, {File: f.Range(321, int64(e.Window))}}
	w := e.start(t, "writer", func(t *task.T) { e.fail(p.server.Write(t, parts, clock.Never)) })
	got, err := readFull(t, p.client, 4+e.Window)
	w.Wait(t)
	return errors.Join(err, released(parts),
		wantBytes("head and range", got, append([]byte("head"), content[321:321+e.Window]...)))
}

// blockedWrite is a write that blocks before it reaches its file range. The bytes before the range fill the
// send window (World.Window), and the peer is not reading.
type blockedWrite struct {
	*pair
	f       disk.File
	content []byte
	parts   []net.Part
	err     error
	done    *task.Group
}

const (
	parkedSize = 200_000
	parkedOff  = 1000
	parkedLen  = 150_000
)

func (e *env) park(t *task.T) (*blockedWrite, error) {
	p, err := e.connect(t)
	if err != nil {
		return nil, err
	}
	k := &blockedWrite{pair: p}
	if k.f, k.content, err = e.file(t, "parked", parkedSize, 7); err != nil {
		return nil, err
	}
	k.parts = []net.Part{
		{Bytes: pattern(e.Window, 8)},
		{File: k.f.Range(parkedOff, parkedLen)},
		{Bytes: []byte("tail")},
	}
	k.done = e.start(t, "writer", func(t *task.T) { k.err = p.server.Write(t, k.parts, clock.Never) })
	return k, nil
}

// wantContent reads everything that the blocked write sends. It checks that the bytes sent for the file range
// match that range of `content`.
func (k *blockedWrite) wantContent(e *env, t *task.T, content []byte) error {
	want := append(pattern(e.Window, 8), content[parkedOff:parkedOff+parkedLen]...)
	want = append(want, "tail"...)
	got, err := readFull(t, k.client, len(want))
	k.done.Wait(t)
	return errors.Join(err, k.err, released(k.parts), wantBytes("parked write", got, want))
}

func lateOverwritten(e *env, t *task.T) error {
	k, err := e.park(t)
	if err != nil {
		return err
	}
	defer k.close()
	defer k.f.Close(t)
	now := pattern(parkedSize, 200)
	if _, err := k.f.WriteAt(t, now, 0); err != nil {
		return err
	}
	return k.wantContent(e, t, now)
}

func lateTruncated(e *env, t *task.T) error {
	k, err := e.park(t)
	if err != nil {
		return err
	}
	defer k.close()
	defer k.f.Close(t)
	if err := k.f.Truncate(t, parkedOff+parkedLen/2); err != nil {
		return err
	}
	// A truncated range stays invalid, even if the file grows again.
	if _, err := k.f.WriteAt(t, pattern(parkedSize, 201), 0); err != nil {
		return err
	}
	got, err := readAll(t, k.client)
	k.done.Wait(t)
	if len(got) > e.Window {
		return fmt.Errorf("%d bytes of a truncated range arrived", len(got)-e.Window)
	}
	return errors.Join(wantPeerClosed("peer", err), wantError("write", k.err, net.ErrCut), released(k.parts))
}

func lateClosed(e *env, t *task.T) error {
	k, err := e.park(t)
	if err != nil {
		return err
	}
	defer k.close()
	if err := k.f.Close(t); err != nil {
		return err
	}
	for i := range 20 { // if Close had freed the descriptor that the write still needs, one of these files would reuse it
		f, _, err := e.file(t, fmt.Sprint("other", i), parkedSize, byte(20+i))
		if err != nil {
			return err
		}
		defer f.Close(t)
	}
	return k.wantContent(e, t, k.content)
}

func shortFile(e *env, t *task.T) error {
	p, err := e.connect(t)
	if err != nil {
		return err
	}
	defer p.close()
	f, content, err := e.file(t, "short", 10_000, 11)
	if err != nil {
		return err
	}
	defer f.Close(t)
	parts := []net.Part{{Bytes: []byte("head")}, {File: f.Range(4000, 7000)}, {Bytes: []byte("tail")}}
	w := e.start(t, "writer", func(t *task.T) {
		e.fail(wantError("write", p.server.Write(t, parts, clock.Never), net.ErrCut))
		e.fail(released(parts))
	})
	got, err := readAll(t, p.client)
	w.Wait(t)
	want := append([]byte("head"), content[4000:]...)
	if len(got) > len(want) {
		return fmt.Errorf("%d bytes arrived, the file had %d", len(got), len(want))
	}
	return errors.Join(wantPeerClosed("peer", err), wantBytes("before the end", got, want[:len(got)]))
}

func failedReleases(e *env, t *task.T) error {
	p, err := e.connect(t)
	if err != nil {
		return err
	}
	defer p.close()
	f, _, err := e.file(t, "failed", 10_000, 11)
	if err != nil {
		return err
	}
	defer f.Close(t)
	p.server.Close()
	parts := []net.Part{{File: f.Range(0, 10)}, {Bytes: []byte("x")}, {File: f.Range(10, 10)}}
	err = p.server.Write(t, parts, clock.Never)
	return errors.Join(wantError("write", err, net.ErrClosed), released(parts))
}
