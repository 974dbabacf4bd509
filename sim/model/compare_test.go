package model

import "testing"

func TestDiffNamesTheFieldThatDiffers(t *testing.T) {
	type state struct {
		list  []int
		byID  map[int]*state
		value any
		hook  func()
		cache int
	}
	for _, c := range []struct {
		got, want state
		diff      string
	}{
		{state{list: []int{}, byID: map[int]*state{}, hook: func() {}, cache: 1}, state{}, ""},
		{state{list: []int{1, 2}}, state{list: []int{1, 3}}, ".list[1] is 2, want 3"},
		{state{list: []int{1}}, state{}, ".list has the length 1, want 0"},
		{state{byID: map[int]*state{1: {value: "a"}}}, state{byID: map[int]*state{1: {value: "b"}}}, ".byID[1].value is a, want b"},
		{state{}, state{byID: map[int]*state{1: {}, 2: {}}}, ".byID[1] is present: false, want true"},
		{state{byID: map[int]*state{1: {}}}, state{}, ".byID has the length 1, want 0"},
		{state{value: 1}, state{value: "1"}, ".value has the type int, want string"},
	} {
		if got := Diff(c.got, c.want, "state.cache"); got != c.diff {
			t.Errorf("got %q, want %q", got, c.diff)
		}
	}
}
