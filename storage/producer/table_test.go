package producer

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// tableCase is a table with the map that it must equal. The map's values are the entries' timestamps.
type tableCase struct {
	table
	want map[int64]int64
}

func (c *tableCase) check(t *rapid.T) {
	var ids []int64
	for e := range c.all() {
		ids = append(ids, e.ProducerID)
		if e.LastTimestamp != c.want[e.ProducerID] || c.get(e.ProducerID) != e {
			t.Fatalf("producer %d has %d, want %d", e.ProducerID, e.LastTimestamp, c.want[e.ProducerID])
		}
	}
	if want := slices.Sorted(maps.Keys(c.want)); !slices.Equal(ids, want) || c.len != len(want) {
		t.Fatalf("%d producers %v, want %v", c.len, ids, want)
	}
}

func TestTablesAndTheirClonesChangeIndependently(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cases, step := []*tableCase{{want: map[int64]int64{}}}, int64(0)
		pick := func(t *rapid.T) *tableCase { return cases[rapid.IntRange(0, len(cases)-1).Draw(t, "table")] }
		eachID := func(t *rapid.T, do func(c *tableCase, id int64)) {
			c := pick(t)
			first := rapid.Int64Range(0, 600).Draw(t, "first")
			stride := rapid.Int64Range(-3, 3).Draw(t, "stride")
			step++
			for i := range rapid.Int64Range(1, 2*pageSize).Draw(t, "count") {
				do(c, first+i*stride)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				eachID(t, func(c *tableCase, id int64) {
					c.put(&Entry{ProducerID: id, LastTimestamp: step})
					c.want[id] = step
				})
			},
			"edit": func(t *rapid.T) {
				eachID(t, func(c *tableCase, id int64) {
					_, known := c.want[id]
					if e := c.edit(id); (e != nil) != known {
						t.Fatalf("producer %d: %v", id, e)
					} else if known {
						e.LastTimestamp, c.want[id] = step, step
					}
				})
			},
			"remove": func(t *rapid.T) {
				c := pick(t)
				below := rapid.Int64Range(0, 900).Draw(t, "below")
				spared := rapid.Int64Range(2, 500).Draw(t, "spared")
				gone := func(id int64) bool { return id < below && id%spared != 0 }
				want := slices.DeleteFunc(slices.Sorted(maps.Keys(c.want)), func(id int64) bool { return !gone(id) })
				if got := c.removeIf(func(e *Entry) bool { return gone(e.ProducerID) }); !slices.Equal(got, want) {
					t.Fatalf("removed %v, want %v", got, want)
				}
				maps.DeleteFunc(c.want, func(id, _ int64) bool { return gone(id) })
			},
			"clone": func(t *rapid.T) {
				c := pick(t)
				cases = append(cases[max(len(cases)-2, 0):], &tableCase{c.clone(), maps.Clone(c.want)})
			},
			"": func(t *rapid.T) {
				for _, c := range cases {
					c.check(t)
				}
			},
		})
	})
}
