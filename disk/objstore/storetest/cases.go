package storetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

var cases = []struct {
	name string
	fn   func(c *check)
}{
	{"WriteReplaceDelete", writeReplaceDelete},
	{"Ranges", ranges},
	{"LargeObject", largeObject},
	{"Conditions", conditions},
	{"OneWriterCreates", oneWriterCreates},
	{"NoUpdateIsLost", noUpdateIsLost},
	{"FailedBodyWritesNothing", failedBody},
	{"Prefixes", prefixes},
	{"Pages", pages},
	{"InvalidArguments", invalidArguments},
	{"DeadlineAndStop", deadlineAndStop},
}

func writeReplaceDelete(c *check) {
	const key = "topics/-_Az=.9/0/manifest"
	c.lacks(key)
	c.holds(key, "one", c.put(key, "one", always, nil))
	c.lacks("topics/-_Az=.9/0/manifes")
	c.lacks("topics/-_Az=.9/1/manifest")
	c.holds(key, "", c.put(key, "", always, nil))
	for range 2 {
		c.want("delete", c.s.Delete(c.t, key, c.until()), nil)
		c.lacks(key)
	}
	if keys := c.list(""); len(keys) > 0 {
		c.tb.Errorf("after the deletion the store lists %q", keys)
	}
}

func ranges(c *check) {
	version := c.put("k", "0123456789", always, nil)
	for _, r := range []struct {
		off, n int64
		want   string
	}{{0, 1, "0"}, {0, 10, "0123456789"}, {3, 4, "3456"}, {9, 1, "9"}, {7, 100, "789"}, {10, 5, ""}, {99, 5, ""}, {0, 0, ""}, {4, 0, ""}} {
		p := make([]byte, r.n)
		n, info, err := c.s.Get(c.t, "k", r.off, p, c.until())
		if err != nil || string(p[:n]) != r.want || info.Size != 10 || info.Version != version {
			c.tb.Errorf("%d bytes at %d: %q, %+v, %v; want %q", r.n, r.off, p[:n], info, err, r.want)
		}
	}
}

func randomBytes(n int) []byte {
	rng := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	return data
}

func largeObject(c *check) {
	data := string(randomBytes(5<<20 + 3))
	c.holds("k", data, c.put("k", data, objstore.IfAbsent(), nil))
	c.put("k", data, objstore.IfAbsent(), objstore.ErrPrecondition)
	_, _, err := objstore.ReadAll(c.t, c.s, "k", 1<<20, c.until())
	c.want("reading more than the limit", err, objstore.ErrInvalid)
}

func conditions(c *check) {
	first := c.put("k", "one", objstore.IfAbsent(), nil)
	c.put("k", "two", objstore.IfAbsent(), objstore.ErrPrecondition)
	c.holds("k", "one", first)
	second := c.put("k", "two", objstore.IfVersion(first), nil)
	c.put("k", "six", objstore.IfVersion(first), objstore.ErrPrecondition)
	c.holds("k", "two", second)

	c.want("delete", c.s.Delete(c.t, "k", c.until()), nil)
	c.put("k", "ten", objstore.IfVersion(second), objstore.ErrPrecondition)
	c.lacks("k")
	c.put("k", "new", objstore.IfAbsent(), nil)
	c.put("k", "old", objstore.IfVersion(second), objstore.ErrPrecondition)
}

func lostRace(err error) bool {
	return errors.Is(err, objstore.ErrPrecondition) || errors.Is(err, objstore.ErrConflict)
}

func oneWriterCreates(c *check) {
	var winners task.Int64
	c.concurrently(6, func(c *check, i int) {
		switch v, err := c.s.Put(c.t, "a/k", objstore.Bytes(strconv.Itoa(i)), objstore.IfAbsent(), c.until()); {
		case err == nil:
			winners.Add(1)
			c.holds("a/k", strconv.Itoa(i), v)
		case !lostRace(err):
			c.tb.Errorf("writer %d: %v", i, err)
		}
	})
	if n := winners.Load(); n != 1 {
		c.tb.Errorf("%d writers created the object", n)
	}
}

func noUpdateIsLost(c *check) {
	const writers, each = 3, 4
	c.put("k", "", always, nil)
	c.concurrently(writers, func(c *check, _ int) {
		for done := 0; done < each; {
			data, info, err := objstore.ReadAll(c.t, c.s, "k", 100, c.until())
			if err == nil {
				_, err = c.s.Put(c.t, "k", objstore.Bytes(append(data, 'x')), objstore.IfVersion(info.Version), c.until())
			}
			if err == nil {
				done++
			} else if !lostRace(err) {
				c.tb.Errorf("update: %v", err)
				return
			}
		}
	})
	if data, _, err := objstore.ReadAll(c.t, c.s, "k", 100, c.until()); len(data) != writers*each {
		c.tb.Errorf("%d of %d updates are there (%v)", len(data), writers*each, err)
	}
}

var errBody = errors.New("the body cannot be read")

// failingBody is a Source that can be read to its end `passes` times. After that, reading its last bytes
// fails.
type failingBody struct {
	objstore.Bytes
	passes int
}

func (b *failingBody) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	if off+int64(len(p)) == b.Size() {
		b.passes--
		if b.passes < 0 {
			return 0, errBody
		}
	}
	return b.Bytes.ReadAt(t, p, off)
}

func failedBody(c *check) {
	for passes := range 2 {
		version := c.put("k", "old", always, nil)
		body := &failingBody{randomBytes(3 << 20), passes}
		if _, err := c.s.Put(c.t, "k", body, always, c.until()); body.passes < 0 {
			c.want("put", err, errBody)
			c.holds("k", "old", version)
		}
	}
	if keys := c.list(""); !slices.Equal(keys, []string{"k"}) {
		c.tb.Errorf("the store lists %q", keys)
	}
}

func prefixes(c *check) {
	all := []string{"a-b", "a/b/c", "a/b/d", "a/bc", "ab", "b/1/x", "b/10/x"}
	for _, key := range all {
		c.put(key, key, always, nil)
	}
	for _, prefix := range []string{"", "a", "a/", "a/b", "a/b/", "a/b/c", "ab/", "b/1/", "b/1", "c", "c/d/"} {
		want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasPrefix(key, prefix) })
		if got := c.list(prefix); !slices.Equal(got, want) {
			c.tb.Errorf("list %q: %q, want %q", prefix, got, want)
		}
	}
	below := &check{c.tb, c.t, objstore.WithPrefix(c.s, "b/1")}
	below.holds("y", "why", below.put("y", "why", always, nil))
	infos, err := objstore.ListAll(c.t, below.s, "", timeout)
	if err != nil || len(infos) != 2 || infos[0].Key != "x" || infos[1].Key != "y" || infos[1].Size != 3 || infos[1].ModMillis <= 0 {
		c.tb.Errorf("list below b/1: %+v, %v", infos, err)
	}
}

// pages checks a paged listing during which objects are deleted.
func pages(c *check) {
	const writers, each = 8, objstore.MaxPage/8 + 2
	c.concurrently(writers, func(c *check, i int) {
		for j := range each {
			c.put(fmt.Sprintf("p/%d/%d", i, j), "", always, nil)
		}
	})
	seen := make(map[string]bool)
	for token := ""; ; {
		page, next, err := c.s.List(c.t, "p/", token, c.until())
		if err != nil || len(page) > objstore.MaxPage {
			c.tb.Errorf("list: %d objects, %v", len(page), err)
			return
		}
		for i, info := range page {
			if seen[info.Key] {
				c.tb.Errorf("%s is listed twice", info.Key)
			}
			seen[info.Key] = true
			if i == 0 || i == len(page)-1 {
				c.want("delete", c.s.Delete(c.t, info.Key, c.until()), nil)
			}
		}
		token = next
		if token == "" {
			break
		}
	}
	if len(seen) != writers*each {
		c.tb.Errorf("%d of %d objects are listed", len(seen), writers*each)
	}
}

func invalidArguments(c *check) {
	for _, key := range []string{"", "/a", "a/", "a//b", "../a", "a/./b", ".a", "a b", "a?b", "é", strings.Repeat("a", 256), strings.Repeat("a/", 512) + "a"} {
		c.put(key, "x", always, objstore.ErrInvalid)
		_, _, err := c.s.Get(c.t, key, 0, nil, c.until())
		c.want("get "+key, err, objstore.ErrInvalid)
		c.want("delete "+key, c.s.Delete(c.t, key, c.until()), objstore.ErrInvalid)
	}
	c.put("k", "x", objstore.Condition{Absent: true, Match: "v"}, objstore.ErrInvalid)
	_, _, err := c.s.Get(c.t, "k", -1, nil, c.until())
	c.want("get at -1", err, objstore.ErrInvalid)
	_, _, err = c.s.List(c.t, "../", "", c.until())
	c.want("list ../", err, objstore.ErrInvalid)
}

func deadlineAndStop(c *check) {
	version := c.put("k", "old", always, nil)
	_, err := c.s.Put(c.t, "k", objstore.Bytes("new"), always, c.t.Now())
	c.want("put after its deadline", err, objstore.ErrTimeout)
	c.concurrently(1, func(c *check, _ int) {
		c.t.Group().Stop()
		c.want("delete in a stopped group", c.s.Delete(c.t, "k", c.until()), objstore.ErrTimeout)
	})
	c.holds("k", "old", version)
}
