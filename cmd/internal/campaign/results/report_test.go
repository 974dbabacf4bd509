package results

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seedlog/scenarios"
)

func merged(t *testing.T, shards ...*Shard) *Report {
	t.Helper()
	dir := t.TempDir()
	for i, s := range shards {
		if err := WriteJSON(filepath.Join(dir, fmt.Sprint(i), s.Plan.Name()+".json"), s); err != nil {
			t.Fatal(err)
		}
	}
	r, err := Merge([]string{dir})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAShorterCampaignWithTheSamePlanKeepsItsFailures(t *testing.T) {
	short, long := &Shard{Plan: Plan{Count: 1}, Elapsed: time.Minute}, &Shard{Plan: Plan{Count: 1}, Elapsed: time.Hour}
	short.AddGroup(Group{Signature: "lost", Count: 1, Examples: []scenarios.Replay{{Seed: 4}}})
	if r := merged(t, short, long, short); len(r.Groups) != 1 || r.Totals.Failures != 1 {
		t.Errorf("got %+v", r.Findings)
	}
}

func TestOneShardOfTwoCampaignsDoesNotHideAMissingShard(t *testing.T) {
	if r := merged(t, &Shard{Plan: Plan{Count: 2, Last: 9}, Finished: true}, &Shard{Plan: Plan{Count: 2, Last: 99}, Finished: true}); len(r.Warnings) != 1 {
		t.Errorf("warnings %q", r.Warnings)
	}
}

func TestThePageShowsWhatElseShrinkingFound(t *testing.T) {
	r := new(Report)
	r.AddGroup(Group{Count: 1, Shrunk: &Shrunk{Notes: []string{"drifted"}, Others: []scenarios.Replay{{Verdict: "panic"}}}})
	var page strings.Builder
	if err := r.Write(&page); err != nil || !strings.Contains(page.String(), "drifted") || !strings.Contains(page.String(), "failed with panic") {
		t.Errorf("%v: %s", err, &page)
	}
}
