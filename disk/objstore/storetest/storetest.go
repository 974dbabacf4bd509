// Package storetest is the conformance suite of package objstore. It runs on the simulated store, on a
// directory and on S3.
package storetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// Host is one store to test.
type Host struct {
	// Store is the store under test. It must be empty at the start.
	Store objstore.Store
	// Run runs main as a task and returns when it and the tasks it started have ended.
	Run func(main func(t *task.T))
}

// Run runs the suite. factory makes a fresh store for each case.
func Run(t *testing.T, factory func(tb testing.TB) Host) {
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			h := factory(t)
			h.Run(func(tk *task.T) { tc.fn(&check{tb: t, t: tk, s: h.Store}) })
		})
	}
}

// check is one test case in progress. It uses Errorf and never Fatal, because it runs in a task, which must
// not call runtime.Goexit.
type check struct {
	tb testing.TB
	t  *task.T
	s  objstore.Store
}

const timeout = time.Minute

var always objstore.Condition

func (c *check) until() clock.Instant { return c.t.Now().Add(timeout) }

func (c *check) want(what string, err, want error) {
	c.tb.Helper()
	if !errors.Is(err, want) {
		c.tb.Errorf("%s: got error %v, want %v", what, err, want)
	}
}

func (c *check) put(key, data string, cond objstore.Condition, want error) objstore.Version {
	c.tb.Helper()
	v, err := c.s.Put(c.t, key, objstore.Bytes(data), cond, c.until())
	c.want(fmt.Sprintf("put %q with %+v", key, cond), err, want)
	if err == nil && v == "" {
		c.tb.Errorf("put %q returned no version", key)
	}
	return v
}

// holds checks an object's contents and version.
func (c *check) holds(key, want string, version objstore.Version) {
	c.tb.Helper()
	data, info, err := objstore.ReadAll(c.t, c.s, key, objstore.MaxObjectBytes, c.until())
	if err != nil || string(data) != want || info.Key != key || info.Size != int64(len(want)) || info.Version != version || info.ModMillis <= 0 {
		c.tb.Errorf("get %q: %.20q, %+v, %v; want %.20q, %d bytes and version %q", key, data, info, err, want, len(want), version)
	}
}

func (c *check) lacks(key string) {
	c.tb.Helper()
	_, _, err := c.s.Get(c.t, key, 0, make([]byte, 1), c.until())
	c.want("get "+key, err, objstore.ErrNotExist)
}

func (c *check) list(prefix string) (keys []string) {
	c.tb.Helper()
	all, err := objstore.ListAll(c.t, c.s, prefix, timeout)
	c.want("list "+prefix, err, nil)
	for _, info := range all {
		keys = append(keys, info.Key)
	}
	return keys
}

// concurrently runs fn in n tasks and waits for them.
func (c *check) concurrently(n int, fn func(c *check, i int)) {
	g := c.t.Group().Sub("concurrent")
	for i := range n {
		g.Go("concurrent", func(t *task.T) { fn(&check{c.tb, t, c.s}, i) })
	}
	g.Wait(c.t)
	g.Stop()
}
