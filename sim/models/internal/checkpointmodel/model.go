// Package checkpointmodel is a model-based test of the small text files in a log directory. It writes them in the forms
// that docs/formats/checkpoints.md allows, or with one flaw, and compares what package checkpoint reads.
package checkpointmodel

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf16"

	"seedlog/sim/model"
	"seedlog/storage/checkpoint"
)

// Model is the model-based test of package checkpoint.
var Model = model.Model{Name: "checkpoints", Doc: "each legal form of a checkpoint file is read, and each flaw is reported", Run: run, Cases: 1}

// file builds the text of one file.
type file struct {
	t      *model.T
	flawed bool
}

func run(t *model.T) {
	f := &file{t: t}
	t.Repeat(400, map[string]model.Action{
		"offsets":            {Weight: 2, Do: f.offsets},
		"epochs":             {Weight: 1, Do: f.epochs},
		"partition.metadata": {Weight: 1, Do: f.partitionMetadata},
		"meta.properties":    {Weight: 2, Do: f.metaProperties},
		"clean shutdown":     {Weight: 1, Do: f.cleanShutdown},
		"quorum-state":       {Weight: 2, Do: f.quorumState},
	}, func() { f.flawed = false })
}

// or usually returns the right text. At most once in a file, it returns a wrong one.
func (f *file) or(right string, wrong ...string) string {
	if f.flawed || f.t.Rand.IntN(12) > 0 {
		return right
	}
	f.flawed = true
	return f.oneOf(wrong...)
}

func (f *file) oneOf(forms ...string) string { return forms[f.t.Rand.IntN(len(forms))] }

func (f *file) number(n any) string {
	return f.or(fmt.Sprint(n), "-2", "1x", "", "9223372036854775808")
}

func (f *file) uuid() (id checkpoint.UUID, text string) {
	id[f.t.Rand.IntN(len(id))] = byte(1 + f.t.Rand.IntN(255))
	text = base64.RawURLEncoding.EncodeToString(id[:])
	return id, f.or(text+f.oneOf("", "=="), text[1:], text+"AA", "*"+text[1:])
}

// compare reads the text, and also the broker's own encoding of the value.
func compare[V any](f *file, text string, want V, parse func([]byte) (V, error), encode func(V) []byte) {
	f.t.Logf("  %q", text)
	if f.flawed {
		if got, err := parse([]byte(text)); !errors.Is(err, checkpoint.ErrDamaged) {
			f.t.Fatalf("a flawed file is read as %v: %v", got, err)
		}
		return
	}
	for _, b := range [][]byte{[]byte(text), encode(want)} {
		got, err := parse(b)
		if err != nil {
			f.t.Fatalf("%q is refused: %v", b, err)
		}
		f.t.Same("the file", got, want)
	}
}

func (f *file) list(lines []string) string {
	n := len(lines)
	if n == 0 && f.t.OneIn(2, "empty file") {
		return ""
	}
	head := []string{f.or("0", "1", ""), f.or(fmt.Sprint(n), fmt.Sprint(n-1), fmt.Sprint(n+1), "x")}
	text := strings.Join(append(head, lines...), "\n")
	return f.or(text+"\n", text, text+"0", text+" 1\n", "0\n")
}

func (f *file) offsets() {
	var want []checkpoint.Offset
	var lines []string
	for _, topic := range []string{"...", "AZ_09", "a-z", strings.Repeat("z", 249)} {
		for partition := range f.t.Rand.Int32N(5) - 2 {
			o := checkpoint.Offset{Topic: topic, Partition: partition, Offset: model.Range[int64](f.t, "offset", 0, 1<<40)}
			want = append(want, o)
			line := f.or(topic, ".", "..", "a/", "a:", "a[", "a{", strings.Repeat("z", 250)) + " " + f.number(partition) + " " + f.number(o.Offset)
			lines = slices.Insert(lines, f.t.Rand.IntN(len(lines)+1), strings.Split(f.or(line, line+"\n"+line), "\n")...)
		}
	}
	compare(f, f.list(lines), want, checkpoint.ParseOffsets, checkpoint.EncodeOffsets)
}

func (f *file) epochs() {
	var want []checkpoint.Epoch
	var lines []string
	for epoch := range f.t.Rand.Int32N(4) {
		want = append(want, checkpoint.Epoch{Epoch: epoch, StartOffset: int64(epoch) << 31})
		lines = append(lines, f.number(epoch)+" "+f.number(want[epoch].StartOffset))
	}
	compare(f, f.list(lines), want, checkpoint.ParseEpochs, checkpoint.EncodeEpochs)
}

func (f *file) partitionMetadata() {
	want, id := f.uuid()
	text := f.or("version: ", "") + f.number(f.t.Rand.IntN(2)) + f.or("\ntopic_id: "+id, "", "\n"+id, "\ntopic_id: "+strings.Repeat("A", 22))
	compare(f, text+f.oneOf("", "\n"), want, checkpoint.ParsePartitionMetadata, checkpoint.EncodePartitionMetadata)
}

// escape writes a key or a value in one of the forms of java.util.Properties.
func (f *file) escape(s string) (text string) {
	for _, r := range s {
		form := string(r)
		if i := strings.IndexRune("\t\n\r\f \\=:#!", r); i >= 0 {
			form = `\` + `tnrf \=:#!`[i:i+1]
		}
		switch f.t.Rand.IntN(8) {
		case 0:
			for _, unit := range utf16.Encode([]rune{r}) {
				text += fmt.Sprintf(`\u%04x`, unit)
			}
		case 1:
			text += "\\\n  " + form
		default:
			text += form
		}
	}
	return text
}

func (f *file) property(key, value string) string {
	comment := f.oneOf("", "\n", "# c:\\users\\\n", " ! c:\\users\\\n")
	return comment + f.escape(key) + f.oneOf("=", ":", " ", "\t= ") + f.escape(value) + f.oneOf("\n", "\r\n", "\r")
}

func (f *file) metaProperties() {
	want := checkpoint.MetaProperties{NodeID: model.Range[int32](f.t, "node", 0, math.MaxInt32)}
	for range 1 + f.t.Rand.IntN(4) {
		want.ClusterID += f.oneOf(strings.Split("au \t\n\r\f\\=:#!é𝄞", "")...)
	}
	text := f.or(f.oneOf("", "version=7\n")+f.property("version", f.or("1", "0", "2")), "") // the last value counts
	text += f.or(f.property("cluster.id", want.ClusterID), "", "cluster.id\n", "cluster.id=\xff\n")
	text += f.or(f.property("node.id", f.number(want.NodeID)), "")
	text += f.or(f.property("node.id=other", "x"), "a=\\u123\n", "\\u12x4=a\n")
	if f.t.OneIn(2, "directory ID") {
		var id string
		want.DirectoryID, id = f.uuid()
		text += f.property("directory.id", id)
	}
	compare(f, text, want, checkpoint.ParseMetaProperties, checkpoint.EncodeMetaProperties)
}

// field returns a required field of a JSON object.
func (f *file) field(name, value string) string { return f.or(`"`+name+`":`+value+",", "") }

func (f *file) object(fields string) string {
	text := f.oneOf("{", " {") + fields + `"unknown":1}`
	return f.or(text, text[:len(text)-1], text+"}", "null", " ")
}

func (f *file) cleanShutdown() {
	want := model.Range[int64](f.t, "broker epoch", -1, 1)
	text := ""
	if want >= 0 || f.t.OneIn(2, "not empty") {
		text = f.object(f.field("version", f.number(0)) + `"brokerEpoch":` + f.number(want) + ",")
	}
	compare(f, text, want, checkpoint.ParseCleanShutdown, checkpoint.EncodeCleanShutdown)
}

func (f *file) quorumState() {
	r := f.t.Rand
	want := checkpoint.QuorumState{DataVersion: int16(r.IntN(2)), LeaderID: r.Int32N(3) - 1, LeaderEpoch: r.Int32N(3) - 1, VotedID: r.Int32N(3) - 1}
	text := f.field("data_version", f.number(want.DataVersion)) + f.field("leaderId", f.number(want.LeaderID)) +
		f.field("leaderEpoch", f.number(want.LeaderEpoch)) + f.field("votedId", f.number(want.VotedID))
	if want.DataVersion == 1 {
		var id string
		want.VotedDirectoryID, id = f.uuid()
		text += f.field("votedDirectoryId", `"`+id+`"`)
	} else {
		var voters []string
		for id := range r.Int32N(3) {
			want.Voters = append(want.Voters, id)
			voters = append(voters, f.or(`{"voterId":`+f.number(id)+"}", "{}"))
		}
		text += f.field("clusterId", `""`) + f.field("appliedOffset", "0") + `"currentVoters":[` + strings.Join(voters, ",") + "],"
	}
	compare(f, f.object(text), want, checkpoint.ParseQuorumState, checkpoint.EncodeQuorumState)
}
