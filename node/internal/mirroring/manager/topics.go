package manager

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/internal/mirroring/source"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// topicsPerPass is how many mirrors one periodic pass compares with the source. With more mirrors than that, they
// take turns.
const topicsPerPass = 500

// topicFollower creates the mirrors of one source, and keeps their partition counts and settings current.
type topicFollower struct {
	*broker
	source   *source.Cluster
	wake     task.Signal
	problems task.Published[[]mirror.Problem]

	// Only the task that calls topicFollower.run uses these fields.
	next    int                       // the index of the mirror at which the next pass begins
	byTopic map[string]mirror.Problem // the result of each mirror's last pass
}

func newTopicFollower(b *broker, c *source.Cluster) *topicFollower {
	f := &topicFollower{broker: b, source: c}
	f.wake.Init(b.RT, "manager.topicFollower")
	f.problems.Init(b.RT, new([]mirror.Problem))
	return f
}

func (f *topicFollower) problem(work, topic, detail string) mirror.Problem {
	return mirror.Problem{Broker: f.Self, Source: f.source.Name, Work: work, Topic: topic, Detail: detail}
}

func (f *topicFollower) run(t *task.T) {
	for !t.Stopping() {
		seen := f.wake.Generation()
		var problems []mirror.Problem
		if err := f.source.ReloadErr(); err != nil {
			p := f.problem("credentials", "", err.Error())
			p.Notice = errors.Is(err, config.ErrSourceUndefined) && len(mirroring(*f.links.Load(), f.source.Name)) == 0
			problems = append(problems, p)
		}
		if f.isFirst() {
			problems = slices.Concat(problems, f.followPatterns(t), f.followSome(t))
		}
		f.problems.Store(&problems)
		f.wake.Wait(t, seen, t.Now().Add(f.source.MetadataMaxAge))
	}
}

// followSome updates the partition counts and settings of the next topicsPerPass mirrors. It returns the
// problems of all the source's mirrors, including those found by earlier passes.
func (f *topicFollower) followSome(t *task.T) (problems []mirror.Problem) {
	links, until := mirroring(*f.links.Load(), f.source.Name), t.Now().Add(timeoutMax)
	if len(links) == 0 {
		return nil
	}
	if f.next >= len(links) {
		f.next = 0
	}
	from, to := f.next, min(f.next+topicsPerPass, len(links))
	f.recordCaughtUp(t, links[from:to])
	v, failure := f.source.Metadata(t, link.Names(links[from:to]), until)
	if failure != nil {
		return []mirror.Problem{f.problem("settings", "", failure.Detail)}
	}
	// Skip a topic that is missing from the source or has been recreated there. The condition of the mirror's
	// partitions already reports that problem.
	found := f.follow(t, v, filter(links[from:to], func(l *link.Link) bool { return v.Identifies(l) == nil }), until)
	for i, l := range links {
		if old, ok := f.byTopic[l.Name]; ok && (i < from || i >= to) {
			found[l.Name] = old
		}
		if p, ok := found[l.Name]; ok {
			problems = append(problems, p)
		}
	}
	f.next, f.byTopic = to, found
	return problems
}

// recordCaughtUp stores when compacted mirrors were last caught up, eight times in each delete.retention.ms. A new
// leader needs that time; see plan.Freshness.
func (f *topicFollower) recordCaughtUp(t *task.T, links []*link.Link) {
	links = filter(links, func(l *link.Link) bool {
		old := l.CaughtUp()
		// A mirror lacks delete.retention.ms if the source denies DescribeConfigs. Include such a mirror, because its
		// source topic may be compacted.
		return (strings.Contains(l.Get("cleanup.policy"), "compact") || l.Get("delete.retention.ms") == "") && t.UnixMilli()-old.AtMs > old.RetentionMs/8
	})
	if len(links) == 0 {
		return
	}
	until := t.Now().Add(proposeMax)
	all := f.gather(t, links, false, until)
	var changes []link.Change
	for _, l := range links {
		oldest := slices.MinFunc(all.partitions(l), func(a, b mirror.Partition) int { return cmp.Compare(a.CaughtUpMs, b.CaughtUpMs) })
		if c := l.Change(link.RecordCaughtUp); oldest.CaughtUpMs > l.CaughtUp().AtMs && allCopying(all.partitions(l)) {
			c.Text = link.CaughtUp{AtMs: oldest.CaughtUpMs, RetentionMs: f.Config().Topic(l.Settings.Map()).DeleteRetentionMs}.Encode(l)
			changes = append(changes, c)
		}
	}
	f.propose(t, changes, until) // the next pass repeats a change that fails
}

// follow gives the mirrors the partition counts and settings of their source topics, and returns the problems
// by topic. The caller must have checked each mirror with v.Identifies.
func (f *topicFollower) follow(t *task.T, v *plan.View, links []*link.Link, until clock.Instant) map[string]mirror.Problem {
	problems, settings := map[string]mirror.Problem{}, f.source.Settings(t, v, link.Names(links), until)
	var changes []link.Change
	var differing []*link.Link
	for _, l := range links {
		c, topic := l.Change(link.Follow), v.Topics[l.Name]
		c.Partitions, c.SourceTopicID = int32(len(topic.Partitions)), topic.TopicID
		if len(topic.Partitions) > len(l.Partitions) || l.Get(link.TopicIDSetting) == "" && topic.TopicID != (meta.UUID{}) {
			changes = append(changes, c)
		}
		switch s := settings[l.Name]; {
		case s.Failure != nil:
			problems[l.Name] = f.problem("settings", l.Name, s.Failure.Detail)
		case s.Hidden:
			p := f.problem("settings", l.Name, "the source does not grant DescribeConfigs: set cleanup.policy and the retention yourself, and list them in "+link.LocalSetting)
			p.Notice = true
			problems[l.Name] = p
		case len(plan.ChangedSettings(l, s.Values)) > 0:
			differing = append(differing, l)
		}
	}
	for i, doubt := range f.confirm(t, v, differing, until) {
		l, c := differing[i], differing[i].Change(link.Follow)
		if c.Settings = plan.ChangedSettings(l, settings[l.Name].Values); doubt != nil {
			problems[l.Name] = f.problem("settings", l.Name, doubt.Detail)
		} else {
			changes = append(changes, c)
		}
	}
	for i, err := range f.propose(t, changes, min(until, t.Now().Add(proposeMax))) {
		if err != nil {
			problems[changes[i].Topic] = f.problem("settings", changes[i].Topic, err.Message)
		}
	}
	return problems
}

// confirm returns, for each mirror, a reason to doubt the settings that were just read, or nil. A wrong retention
// would delete records. It could come from a broker with outdated metadata, from a new topic of the same name, or
// from a source that was started on an old copy of its disks.
func (f *topicFollower) confirm(t *task.T, v *plan.View, links []*link.Link, until clock.Instant) (doubts []*plan.Failure) {
	if len(links) == 0 {
		return nil
	}
	survey, all := f.source.Survey(t, v, link.Names(links), until), f.gather(t, links, false, until)
	routes, ends := v.Routes(link.Names(links)), map[string][]int64{}
	for i, end := range f.source.Offsets(t, routes, source.LogEnd, until) {
		if end.Failure != nil {
			end.Value = -1
		}
		ends[routes[i].Topic] = append(ends[routes[i].Topic], end.Value)
	}
	for _, l := range links {
		doubts = append(doubts, cmp.Or(survey.Confirms(v, l.Name), plan.Compared(all.partitions(l), ends[l.Name])))
	}
	return doubts
}

// create creates mirrors of the source's topics, and returns the errors by topic.
func (f *topicFollower) create(t *task.T, v *plan.View, origin mirror.Pattern, topics []string, until clock.Instant) map[string]*mirror.Error {
	errs := map[string]*mirror.Error{}
	settings := f.source.Settings(t, v, filter(topics, func(name string) bool { return v.Exists(name) == nil }), until)
	var changes []link.Change
	for _, name := range topics {
		if failure := cmp.Or(v.Exists(name), settings[name].Failure); failure != nil {
			errs[name] = sourceError(failure)
			continue
		}
		changes = append(changes, link.Change{
			Kind: link.Create, Topic: name, Origin: origin, SourceTopicID: v.Topics[name].TopicID, SourceLeaders: v.Leaders[name],
			Partitions: int32(len(v.Topics[name].Partitions)), Settings: plan.InitialSettings(settings[name].Values),
		})
	}
	for i, err := range f.propose(t, changes, until) {
		errs[changes[i].Topic] = err
	}
	return errs
}

// matches returns the sorted topics of the source that a pattern selects. It omits names that begin with two
// underscores, because Kafka and many tools use those for internal topics.
func matches(v *plan.View, pattern string) []string {
	match, err := link.Matcher(pattern)
	return filter(slices.Sorted(maps.Keys(v.Topics)), func(name string) bool {
		return err == nil && match(name) && !v.Topics[name].IsInternal && !strings.HasPrefix(name, "__")
	})
}

// nameTaken returns an error if this cluster has a topic of that name that does not come from the source.
func (f *topicFollower) nameTaken(name string) *mirror.Error {
	image := f.Image()
	if l := link.Of(image, name); image.Topic(name) != nil && (l == nil || l.Source != f.source.Name) {
		return link.Errorf(kerr.TopicAlreadyExists, "the topic is not mirrored, because this cluster has another topic of that name")
	}
	return nil
}

// followPatterns creates the mirrors that the source's patterns select.
func (f *topicFollower) followPatterns(t *task.T) (problems []mirror.Problem) {
	patterns := filter(link.Patterns(f.Image()), func(p mirror.Pattern) bool { return p.Source == f.source.Name })
	if len(patterns) == 0 {
		return nil
	}
	v, failure := f.source.Metadata(t, nil, t.Now().Add(timeoutMax))
	if failure != nil {
		return []mirror.Problem{f.problem("topics", "", failure.Detail)}
	}
	for _, pattern := range patterns {
		if failure := v.SameCluster(pattern.ClusterID); failure != nil {
			problems = append(problems, f.problem("topics", "", failure.Detail))
			continue
		}
		selected := matches(v, pattern.Pattern)
		missing := filter(selected, func(name string) bool { return f.Image().Topic(name) == nil })
		errs := map[string]*mirror.Error{}
		for chunk := range slices.Chunk(missing, topicsPerPass) {
			maps.Copy(errs, f.create(t, v, pattern, chunk, t.Now().Add(f.source.RequestTimeout+proposeMax)))
		}
		for _, name := range selected {
			if err := cmp.Or(errs[name], f.nameTaken(name)); err != nil {
				p := f.problem("topics", name, err.Message)
				p.Notice = err.Code == kerr.TopicAlreadyExists.Code
				problems = append(problems, p)
			}
		}
	}
	return problems
}
