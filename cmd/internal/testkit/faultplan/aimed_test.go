package faultplan

import (
	"slices"
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

func pipeline(seed int) Config {
	return Config{Seed: seed, Service: true, Inputs: []string{"in"}, Outputs: []string{"out"}, Interval: time.Second, StartTimeout: time.Minute}
}

// model is a service with one partition, which fetches, writes and commits in turn.
type model struct {
	records                           int64
	inputPause, stepPause, startPause time.Duration
}

// play returns the faults of a whole plan.
func (m model) play(t *testing.T, plan Plan) (faults []string) {
	cycle := []moment.Step{moment.Positioned, moment.Fetched, moment.Sending, moment.Stored, moment.Committing, moment.Committed}
	began, in := time.Unix(1, 0), testcluster.Partition{Topic: "in"}
	owner := moment.Owner(1)
	step := 0
	up := began
	due := began
	var committed, fetched int64
	for now := began; plan.Stage() != Done; now = now.Add(5 * time.Millisecond) {
		if now.Sub(began) > time.Hour {
			t.Fatalf("the plan does not end after %q", faults)
		}
		end := min(m.records, int64(now.Sub(began)/m.inputPause))
		order := plan.Tick(Facts{end == m.records, now.After(up), func(testcluster.Partition) int64 { return end }, func(string) int { return 1 }}, now)
		if step <= 1 {
			fetched = committed + int64(step)*(min(end, plan.Limit(in))-committed)
		}
		if idle := step == 1 && fetched == committed; order.Action == Nothing && now.After(due) && !idle {
			e := moment.Event{Step: cycle[step], Owner: owner, Topic: "in", From: committed, To: fetched}
			switch e.Step {
			case moment.Sending, moment.Stored:
				e.Topic = "out"
			case moment.Committed:
				committed = fetched
			}
			order = plan.Step(e, now)
			step = (step + 1) % len(cycle)
			due = now.Add(m.stepPause)
		}
		if order.Fault != "" {
			faults = append(faults, order.Text)
			plan.Exited(owner, now)
			// For the second half of its start, the service is in its group and has no partitions.
			owner++
			step = 0
			up = now.Add(m.startPause / 2)
			due = now.Add(m.startPause)
		}
	}
	if plan.Limit(in) != moment.NoLimit {
		t.Error("records are held back after the plan's end")
	}
	return faults
}

func TestASeedAimsAtTheSameRecordsAtAnySpeed(t *testing.T) {
	plans := map[string]bool{}
	for seed := range 10 {
		fast := model{200, 1, 0, 0}.play(t, NewAimed(pipeline(seed), KindsFor(1)))
		slow := model{200, 50 * time.Millisecond, 200 * time.Millisecond, 50 * time.Second}.play(t, NewAimed(pipeline(seed), KindsFor(1)))
		if !slices.Equal(fast, slow) {
			t.Errorf("seed %d gives a fast service\n%q\nand a slow one\n%q", seed, fast, slow)
		}
		all := strings.Join(fast, "\n")
		plans[all] = true
		for _, want := range []string{"before its commit", "as its commit", "its output is stored", "SIGTERM", "refuse a send"} {
			if strings.Count(all, want) != 1 {
				t.Errorf("seed %d: want %q once in\n%s", seed, want, all)
			}
		}
	}
	if len(plans) != 10 {
		t.Errorf("ten seeds give %d plans", len(plans))
	}
}

func TestAPlanEndsWhenItCannotGoOn(t *testing.T) {
	for name, c := range map[string]struct {
		model
		faults int
	}{
		"no input":        {model{0, 1, 0, 0}, 0},
		"one record":      {model{1, 1, 0, 0}, 1},
		"no second start": {model{200, 1, 0, 2 * time.Hour}, 1},
	} {
		if got := c.play(t, NewAimed(pipeline(1), []Kind{Kill})); len(got) != c.faults {
			t.Errorf("%s: %q, want %d faults", name, got, c.faults)
		}
	}
}

func TestWithoutAnExpectationOnlyTheLastInputTopicIsHeldBack(t *testing.T) {
	plan := NewAimed(Config{Service: true}, Kinds())
	for _, topic := range []string{"customers", "orders"} {
		plan.Step(moment.Event{Step: moment.Positioned, Owner: 1, Topic: topic}, time.Time{})
		plan.Step(moment.Event{Step: moment.Sending, Topic: topic}, time.Time{})
	}
	table, stream := plan.Limit(testcluster.Partition{Topic: "customers"}), plan.Limit(testcluster.Partition{Topic: "orders"})
	if table != moment.NoLimit || stream != 0 {
		t.Errorf("the limits are %d and %d", table, stream)
	}
}

func TestAProducerIsHitWithoutAnInputTopic(t *testing.T) {
	plan := NewAimed(Config{Seed: 2, StartTimeout: time.Minute}, KindsFor(1))
	now := time.Unix(1, 0)
	owner := moment.Owner(1)
	var faults []Kind
	for i := range 200 {
		order := plan.Step(moment.Event{Step: []moment.Step{moment.Sending, moment.Stored}[i%2], Owner: owner, Topic: "out"}, now)
		if order.Fault != "" {
			faults = append(faults, order.Fault)
			plan.Exited(owner, now)
			owner++
		}
	}
	slices.Sort(faults)
	if !slices.Equal(faults, []Kind{FailedSend, Kill, Restart}) {
		t.Errorf("the faults are %v", faults)
	}
}

func TestAPlanNamesTheFaultsThatNeverCame(t *testing.T) {
	for records, want := range map[int64][]string{1: {"a kill after a commit", "a kill at an output"}, 200: nil} {
		plan := NewAimed(pipeline(1), []Kind{Kill})
		model{records, 1, 0, 0}.play(t, plan)
		if got := plan.Missed(); !slices.Equal(got, want) {
			t.Errorf("%d records: %q, want %q", records, got, want)
		}
	}
}

func TestTheFirstTargetWaitsForAllPartitions(t *testing.T) {
	plan, now := NewAimed(pipeline(1), Kinds()), time.Unix(1, 0)
	facts := Facts{true, true, func(testcluster.Partition) int64 { return 100 }, func(string) int { return 3 }}
	for _, index := range []int32{2, 0, 1} {
		plan.Step(moment.Event{Step: moment.Positioned, Owner: 1, Topic: "in", Partition: index}, now)
		plan.Tick(facts, now)
	}
	if plan.Limit(testcluster.Partition{Topic: "in", Index: 1}) == 0 {
		t.Error("seed 1 does not begin with partition 1")
	}
}

// playSteps returns the faults that steps get after the last injection. The application reads "in" and "retry".
func playSteps(kinds []Kind, steps ...string) (faults []string) {
	plan := NewAimed(pipeline(1), kinds)
	plan.phase = spreading
	plan.due = nil
	owner := moment.Owner(1)
	for _, text := range append([]string{"positioned in", "positioned retry"}, steps...) {
		step, topic, _ := strings.Cut(text, " ")
		order := plan.Step(moment.Event{Step: moment.Step(step), Owner: owner, Topic: topic}, time.Time{})
		if order.Fault != "" {
			faults = append(faults, text)
		}
		if order.Action == SendKill {
			owner++
		}
	}
	return faults
}

func TestATopicThatTheApplicationReadsBackGetsEachFaultOnce(t *testing.T) {
	round := []string{"sending retry", "sending audit", "committing in", "committed in", "committing retry", "committed retry"}
	for name, c := range map[string]struct {
		kinds       []Kind
		steps, want []string
	}{
		"all kinds":         {Kinds(), slices.Repeat(round, 3), []string{"sending retry", "committed retry", "committing retry"}},
		"only kills":        {[]Kind{Kill}, slices.Repeat(round, 3), []string{"committed retry", "committing retry"}},
		"only failed sends": {[]Kind{FailedSend}, slices.Repeat(round, 3), []string{"sending retry"}},
		"it only reads":     {Kinds(), []string{"committing retry", "committed retry"}, nil},
		// A kill would give the application the records again that it has lost.
		"no commit since its start": {[]Kind{Kill}, []string{"sending retry", "committed retry"}, nil},
		"no commit of the input":    {Kinds(), []string{"sending retry", "committed retry", "committed retry"}, []string{"sending retry"}},
	} {
		if got := playSteps(c.kinds, c.steps...); !slices.Equal(got, c.want) {
			t.Errorf("%s: the faults hit %q, want %q", name, got, c.want)
		}
	}
}

func TestTheFaultsOfTheBrokersWaitWhileAnApplicationWithARetryTopicRestarts(t *testing.T) {
	plan, now := NewAimed(pipeline(1), nil), time.Unix(1, 0)
	facts := Facts{true, true, func(testcluster.Partition) int64 { return 100 }, func(string) int { return 1 }}
	expectAfter := func(d time.Duration, want Stage) {
		t.Helper()
		now = now.Add(d)
		plan.Tick(facts, now)
		if plan.Stage() != want {
			t.Errorf("the stage is %v, want %v", plan.Stage(), want)
		}
	}
	fetch := func(owner moment.Owner, topic string) {
		plan.Step(moment.Event{Step: moment.Positioned, Owner: owner, Topic: topic}, now)
	}
	fetch(1, "in")
	fetch(1, "retry")
	plan.Step(moment.Event{Step: moment.Sending, Owner: 1, Topic: "retry"}, now)
	plan.enter(spreading, now)
	expectAfter(0, Running)

	plan.Exited(1, now)
	fetch(2, "in")
	expectAfter(9*time.Second, Undisturbed)
	fetch(2, "retry")
	expectAfter(0, Running)
	if limit := plan.Limit(testcluster.Partition{Topic: "in"}); limit != 0 {
		t.Errorf("the wait has used up %d records", limit)
	}

	plan.Exited(2, now)
	expectAfter(stepTimeout, Running)
}
