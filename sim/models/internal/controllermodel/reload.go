package controllermodel

import (
	"slices"

	"seedlog/node/controller"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// encoded returns the records after encoding and decoding each, as the real metadata log does. No field may change.
func (w *world) encoded(records []meta.Record) []meta.Record {
	out := make([]meta.Record, len(records))
	for i, r := range records {
		parsed, err := meta.ParseRecord(meta.AppendRecord(nil, r))
		if err != nil {
			w.t.Fatalf("%v", err)
		}
		if diff := model.Diff(parsed, r); diff != "" {
			w.t.Fatalf("the encoding changes a %T: %s", r.Body, diff)
		}
		out[i] = parsed
	}
	return out
}

// activate replaces the controller with a new one, which has loaded the metadata from the log or from a snapshot.
func (w *world) activate() {
	w.state = controller.New(clusterID, w.static, w.reload())
	w.append(w.state.Activate(w.now, nil))
	w.afterOutage = w.t.OneIn(2, "after an outage")
	if w.afterOutage {
		w.state.NoteOutage()
		return
	}

	if w.t.OneIn(3, "predecessor has not settled an outage") {
		w.state.InheritOutage()
		w.afterOutage = w.elrEnabled()
	}
}

// reload checks that a replay of the metadata log and a replay of a snapshot both give the current image (I31 in
// docs/internals/invariants.md). It returns one of them.
func (w *world) reload() *meta.Image {
	loaded := []*meta.Image{w.replay("the log", w.log)}
	if !w.image.InTransaction() {
		loaded = append(loaded, w.replay("a snapshot", w.encoded(slices.Collect(w.image.Records()))))
	}
	return model.Pick(w.t, "log or snapshot", loaded)
}

// replay builds an image from the records, and compares it with the current one field by field. Equal images have
// the same layout here, because no model fills the first chunk of an image's maps.
func (w *world) replay(source string, records []meta.Record) *meta.Image {
	image, _, err := meta.Empty().Apply(records, w.image.Offset, 1)
	if err != nil {
		w.t.Fatalf("replay of %s: %v", source, err)
	}
	w.t.Same("I31: the image from "+source, image, w.image)
	return image
}
