package audit

// The history of an input record joins the journal with the logs. The journal has the fetches and commits by
// offset, and the logs say which sends held the record's output.

import (
	"fmt"
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/cmd/internal/testkit/audit/expect"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

const (
	// tracesMax is how many records of a finding are examined. One alone may have met a fault by chance.
	tracesMax = 9
	// lateResponse is how long after a program's end a broker may still answer its last fetch.
	lateResponse = time.Second
)

// trace holds where the logs and the journal have one input record and its outputs.
type trace struct {
	place
	id                             expect.ID
	text                           string
	written, uncommitted, overtook offsetSets
	abortedInput                   offsetSets
	sends                          map[*journalEntry]bool // the journal's batches that have the output
}

type offsetSets map[replica.Key]spans

func (s offsetSets) add(rec identified) {
	set := s[rec.partition]
	set.add(span{rec.Offset, rec.Offset + 1})
	s[rec.partition] = set
}

func (s offsetSets) overlap(e *journalEntry) bool { return s[e.partition].overlaps(e.offsets) }

func (v *verdict) placeOf(id expect.ID) place {
	n := v.tally.Count(id)
	return place{replica.Key{Topic: v.image.Topic(v.Input).ID, Partition: n.Partition}, n.Offset}
}

// explanation is the diagnosis of a finding, with the record that it shows.
type explanation struct {
	diagnose.Diagnosis
	text  string
	id    expect.ID
	shown place
	// record names that record and its place. example does too, in the words of a finding.
	record, example string
}

// explain examines some of the wrong records, and returns their main cause with one record's history.
func (v *verdict) explain(t *task.T, w wrongRecords, examine func(diagnose.History) diagnose.Diagnosis) explanation {
	traces := make([]*trace, min(len(w.examples), tracesMax))
	for i := range traces {
		id := w.examples[i*len(w.examples)/len(traces)]
		traces[i] = &trace{place: v.placeOf(id), id: id, sends: map[*journalEntry]bool{},
			written: offsetSets{}, uncommitted: offsetSets{}, overtook: offsetSets{}, abortedInput: offsetSets{}}
		for _, send := range v.failedForwards[id] {
			traces[i].sends[send] = true
		}
	}
	for topic := range v.topics {
		v.traceLog(t, topic, traces)
		v.traceSends(topic, traces)
	}
	diagnoses := make([]diagnose.Diagnosis, len(traces))
	for i, tr := range traces {
		diagnoses[i] = examine(v.history(tr))
	}
	d, votes := diagnose.Choose(diagnoses)
	tr := traces[slices.Index(diagnoses, d)]
	e := explanation{Diagnosis: d, text: d.Cause, id: tr.id, shown: tr.place, example: w.first}
	e.record = fmt.Sprintf("%s, at partition %d, offset %d", tr.text, tr.partition.Partition, tr.offset)
	if tr != traces[0] {
		e.example = "such as " + e.record
	}
	if votes < len(traces) {
		e.text += fmt.Sprintf(" (for %d of %d records examined)", votes, len(traces))
	}
	if d.History != "" {
		e.text += fmt.Sprintf(". History of %s: %s", tr.text, d.History)
	}
	return e
}

func (v *verdict) traceLog(t *task.T, topic int, traces []*trace) {
	v.rescan(t, topic, func(rec identified) {
		n := v.tally.Count(rec.id)
		for _, tr := range traces {
			switch {
			case rec.id != tr.id:
				later := n.Input > 0 && n.Partition == tr.partition.Partition && n.Offset > tr.offset
				if later && topic != expect.Input && rec.committed {
					tr.overtook.add(rec)
				}
			case topic == expect.Input && rec.committed:
				tr.text = fmt.Sprintf("%.80q", rec.text)
			case topic == expect.Input:
				tr.abortedInput.add(rec)
			case rec.committed:
				tr.written.add(rec)
			default:
				tr.uncommitted.add(rec)
			}
		}
	})
}

func (v *verdict) traceSends(topic int, traces []*trace) {
	output := v.image.Topic(v.topics[topic].Name)
	if topic == expect.Input || output == nil {
		return
	}
	for _, e := range v.journal.entries {
		if e.batch == nil || e.partition.Topic != output.ID {
			continue
		}
		records := record.NewRecords(e.batch, &v.decompressor, inflatedMaxBytes)
		for records.Next() {
			id, _, _ := v.tally.Identify(topic, records.Record())
			for _, tr := range traces {
				if tr.id == id {
					tr.sends[e] = true
				}
			}
		}
		records.Close()
	}
}

func (v *verdict) history(tr *trace) diagnose.History {
	app := v.audit.applicationOf(tr.partition, v.Outputs())
	h := diagnose.History{Consumer: app.consumer, Producer: app.producer, NoAcks: v.audit.sendsWithoutAcks(v.Outputs()), HasState: v.hasState}
	h.Forwarded = v.forwarded[tr.id]
	entries := v.journal.entries
	stored := slices.IndexFunc(entries, func(e *journalEntry) bool { return e.Kind == diagnose.Written && tr.isIn(e) })
	// Where a group has no offset, a seek to the end looks like a reset. The consumer's other moves tell them apart.
	seeks := slices.ContainsFunc(entries, func(e *journalEntry) bool {
		return e.Kind == diagnose.SoughtToEnd && e.offsets.size() > 0 && app.owns(e)
	})
	var lastFetch *journalEntry
	for i, e := range entries {
		h.ReadAborted = h.ReadAborted || (e.seesAborted && app.owns(e) && tr.abortedInput.overlap(e))
		event := e.Event
		relevant := false
		switch e.Kind {
		case diagnose.Written:
			event.Kind, relevant = tr.outcome(e)
			if event.Kind == diagnose.Written && tr.overtakenWithin(e) {
				h.Events = append(h.Events, diagnose.Event{Kind: diagnose.Overtaken, At: e.At})
			}
			if relevant {
				event.Topic = v.image.TopicByID(e.partition.Topic).Name
			}
		case diagnose.Aborted:
			relevant = lastFetch != nil && slices.Contains(app.writers, e.Client)
		case diagnose.Killed, diagnose.Stopped, diagnose.Failed:
			relevant = i > stored && !survived(lastFetch, entries[i:])
		case diagnose.Paused, diagnose.Resumed, diagnose.Exited:
			relevant = i > stored
		case diagnose.Reassigned:
			relevant = app.owns(e) && e.partition == tr.partition
		default:
			relevant = app.owns(e) && tr.isIn(e)
			if e.Kind == diagnose.ResetToEnd && seeks {
				event.Kind = diagnose.SoughtToEnd
			}
			if e.Kind == diagnose.Committed && (place{e.partition, e.Offset}) == tr.place {
				event.Kind = diagnose.CommittedAt
				relevant = app.owns(e)
			}
		}
		if relevant {
			h.Events = append(h.Events, event)
		}
		if relevant && e.Kind == diagnose.Fetched {
			lastFetch = e
		}
	}
	switch {
	case v.journal.truncated && stored < 0:
		h.Gap = "the report no longer has the requests of that time"
	case len(app.groups) > 1:
		h.Gap = fmt.Sprintf("any of the groups %q may write the output; give the application's consumer and producer one client ID of their own", app.groups)
	case len(tr.written)+len(tr.sends) == 0 && slices.ContainsFunc(v.Outputs(), func(name string) bool { return v.lostDespiteAcks[name] }):
		h.Gap = "the output may be among the acknowledged records that its topic has lost"
	}
	return h
}

func (tr *trace) isIn(e *journalEntry) bool {
	return e.partition == tr.partition && e.offsets.from <= tr.offset && tr.offset < e.offsets.to
}

// outcome says what a send means for the record.
func (tr *trace) outcome(send *journalEntry) (kind diagnose.Kind, relevant bool) {
	mayHold := send.batch == nil || tr.sends[send] // after a truncation, other records take a send's offsets
	switch {
	case mayHold && tr.written.overlap(send):
		return diagnose.Written, true
	case mayHold && tr.uncommitted.overlap(send):
		return diagnose.Uncommitted, true
	case !tr.sends[send]:
		return diagnose.Overtaken, tr.overtook.overlap(send)
	case send.Failure != "":
		return diagnose.SendFailed, true
	case send.offsets.size() == 0 && len(tr.written) > 0: // with acks=0, no response gives the offsets
		return diagnose.Written, true
	}
	return diagnose.SendLost, true
}

// overtakenWithin reports whether a send has the output of a later record before the record's own.
func (tr *trace) overtakenWithin(send *journalEntry) bool {
	own := tr.written[send.partition].lastStart(send.offsets.to - 1)
	return tr.overtook[send.partition].overlaps(span{send.offsets.from, own})
}

// survived reports whether the instance that made a fetch outlived the end of an instance, which is since[0].
func survived(fetch *journalEntry, since []*journalEntry) bool {
	return fetch != nil && slices.ContainsFunc(since, func(e *journalEntry) bool { return e.conn == fetch.conn && e.At.Sub(since[0].At) > lateResponse })
}
