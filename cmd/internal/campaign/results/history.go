package results

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"seedlog/cmd/internal/campaign/shrink"
	"seedlog/scenarios"
)

const historyVersion = 1

// History is the report as JSON. It has the latest campaign's verdicts, and every kind of failure that this campaign
// or an earlier one has found. Each report reads the previous one, so only the last file has to be kept.
type History struct {
	Version  int       `json:"version"`
	Verdicts []Verdict `json:"verdicts"`
	// Reports counts the reports that the history covers, and Since is the commit of the first.
	Reports int    `json:"reports"`
	Since   string `json:"since_commit"`
	// Campaigns identifies the campaigns that have been counted.
	Campaigns []string `json:"campaigns"`
	Kinds     []*Kind  `json:"kinds"`
}

// Status compares the latest campaign with the earlier ones.
type Status string

// The statuses.
const (
	New       Status = "new"
	Recurring Status = "recurring"
	NotSeen   Status = "not seen"
)

// Kind is the history of the failures that have the same [Group.Kind].
type Kind struct {
	Name        string `json:"name"`
	Status      Status `json:"status"`
	FirstCommit string `json:"first_commit"`
	LastCommit  string `json:"last_commit"`
	// Latest covers the latest campaign. Overall covers all campaigns from the first to the last that had this kind.
	Latest  Rate `json:"latest"`
	Overall Rate `json:"overall"`
	// Absent is the CPU time of the campaigns after the last that had this kind.
	Absent   time.Duration `json:"absent_cpu_ns"`
	Smallest SmallestRun   `json:"smallest_run"`
	Symptoms []*Symptom    `json:"symptoms"`
}

// Symptom is one signature in one area. It has its own status, so that a second bug shows up in a known kind.
type Symptom struct {
	Signature string `json:"signature"`
	Area      Area   `json:"area"`
	Status    Status `json:"status"`
	// The count is that of the latest campaign. The example is from the last campaign that had one.
	Occurrences
}

// Rate is a number of failures, and the CPU time of the campaigns that found them.
type Rate struct {
	Failures int           `json:"failures"`
	CPU      time.Duration `json:"cpu_ns"`
}

func (r Rate) String() string {
	perHour := float64(r.Failures) / max(r.CPU, time.Millisecond).Hours()
	return fmt.Sprintf("%d in %v (%.2f per core-hour)", r.Failures, r.CPU.Round(time.Second), perHour)
}

// SmallestRun is a failing run, and the commit at which it replays.
type SmallestRun struct {
	Commit string           `json:"commit"`
	Size   *shrink.Size     `json:"size,omitempty"` // nil unless the run was shrunk
	Replay scenarios.Replay `json:"replay"`
	Report string           `json:"report"`
}

func (s SmallestRun) String() string {
	text := fmt.Sprintf("seed %d of %s at %s", s.Replay.Seed, s.Replay.Scenario, s.Commit)
	if s.Size == nil {
		return text + ", not shrunk"
	}
	return fmt.Sprintf("%s, shrunk to %v", text, s.Size)
}

func (s SmallestRun) smallerThan(o SmallestRun) bool {
	return s.Size != nil && (o.Size == nil || s.Size.Compare(*o.Size) < 0)
}

// ReadHistory reads a file that `campaign report -json` wrote. A missing file is an error.
func ReadHistory(path string) (History, error) {
	var h History
	content, err := os.ReadFile(path)
	if err != nil {
		return h, err
	}

	if err := json.Unmarshal(content, &h); err != nil {
		return h, fmt.Errorf("%s is not a file of `campaign report -json`: %w", path, err)
	}
	if h.Version > historyVersion {
		return h, fmt.Errorf("%s has version %d, and this build reads only version %d", path, h.Version, historyVersion)
	}
	invalid := func(k *Kind) bool { return k == nil || slices.Contains(k.Symptoms, nil) }
	if h.Version < 1 || h.Reports < 1 || h.Kinds == nil || slices.ContainsFunc(h.Kinds, invalid) {
		return h, fmt.Errorf("%s is not a file of `campaign report -json`", path)
	}
	return h, nil
}

// Continue adds the report's campaign to the previous history, which it takes over as r.History. The zero History
// begins a new one.
func (r *Report) Continue(h History) error {
	for _, s := range r.Shards {
		if name := s.Plan.campaign(); slices.Contains(h.Campaigns, name) {
			return fmt.Errorf("the previous report already includes this campaign (%s); pass an earlier report, or run other seeds", name)
		}
	}

	h.Version = historyVersion
	h.Verdicts = r.Verdicts()
	h.Reports++
	if h.Kinds == nil {
		h.Kinds = []*Kind{}
	}
	for _, k := range h.Kinds {
		k.beginCampaign(r.Totals.CPU)
	}

	// Go through the shards and not the merged groups, because shards may come from different commits.
	for _, s := range r.Shards {
		h.Since = cmp.Or(h.Since, s.commit())
		if name := s.Plan.campaign(); !slices.Contains(h.Campaigns, name) {
			h.Campaigns = append(h.Campaigns, name)
		}
		for _, g := range s.Groups {
			h.kind(g.Kind(), r.Totals.CPU).add(g, s.commit())
		}
	}

	order := []Status{New, Recurring, NotSeen}
	slices.SortFunc(h.Kinds, func(a, b *Kind) int {
		return cmp.Or(
			cmp.Compare(slices.Index(order, a.Status), slices.Index(order, b.Status)),
			cmp.Compare(b.Latest.Failures, a.Latest.Failures),
			cmp.Compare(a.Absent, b.Absent),
			cmp.Compare(a.Name, b.Name),
		)
	})
	r.History = h
	return nil
}

// Scope says what the statuses compare the latest campaign with.
func (h History) Scope() string {
	if h.Reports <= 1 {
		return "there is no previous report, so every kind counts as new"
	}
	return fmt.Sprintf("%d reports since %s", h.Reports, h.Since)
}

// kind returns the named kind, and adds it if necessary.
func (h *History) kind(name string, cpu time.Duration) *Kind {
	if i := slices.IndexFunc(h.Kinds, func(k *Kind) bool { return k.Name == name }); i >= 0 {
		return h.Kinds[i]
	}

	k := &Kind{Name: name}
	k.beginCampaign(cpu)
	k.Status = New
	h.Kinds = append(h.Kinds, k)
	return k
}

// beginCampaign counts a campaign as one without this kind, until [Kind.add] shows otherwise.
func (k *Kind) beginCampaign(cpu time.Duration) {
	k.Status = NotSeen
	k.Latest = Rate{CPU: cpu}
	k.Absent += cpu
	for _, s := range k.Symptoms {
		s.Status = NotSeen
		s.Count = 0
	}
}

func (k *Kind) add(g *Group, commit string) {
	if k.Status == NotSeen {
		k.Status = Recurring
	}
	k.FirstCommit = cmp.Or(k.FirstCommit, commit)
	k.LastCommit = commit

	k.Latest.Failures += g.Count
	k.Overall.Failures += g.Count
	k.Overall.CPU += k.Absent
	k.Absent = 0

	// Of two equal runs the later is more useful, because a run replays only at its own commit.
	run := SmallestRun{Commit: commit, Replay: g.Examples[0], Report: g.Report}
	if s := g.Shrunk; s != nil {
		run = SmallestRun{Commit: commit, Size: &s.After, Replay: s.Replay, Report: s.Report}
	}
	if !k.Smallest.smallerThan(run) {
		k.Smallest = run
	}

	for _, area := range areas {
		if found, ok := g.Areas[area]; ok {
			k.addSymptom(g.Signature, area, found)
		}
	}
}

func (k *Kind) addSymptom(signature string, area Area, found Occurrences) {
	i := slices.IndexFunc(k.Symptoms, func(s *Symptom) bool { return s.Signature == signature && s.Area == area })
	if i < 0 {
		k.Symptoms = append(k.Symptoms, &Symptom{signature, area, New, found})
		return
	}

	s := k.Symptoms[i]
	if s.Status == NotSeen {
		s.Status = Recurring
		s.Example = found.Example
	}
	s.Count += found.Count
}

// Mark is the kind's status, with a note if a known kind has shown itself in a new way.
func (k *Kind) Mark() string {
	if k.Status == Recurring && slices.ContainsFunc(k.Symptoms, func(s *Symptom) bool { return s.Status == New }) {
		return "recurring, with a new symptom"
	}
	return string(k.Status)
}

// Present returns the symptoms that the latest campaign had.
func (k *Kind) Present() []*Symptom {
	return slices.DeleteFunc(slices.Clone(k.Symptoms), func(s *Symptom) bool { return s.Status == NotSeen })
}

// commit names the code that the shard ran.
func (s *Shard) commit() string {
	name := cmp.Or(s.Revision, "build "+s.Plan.Build)
	if s.Plan.Mutant != "" {
		name += " with " + s.Plan.Mutant
	}
	return name
}
