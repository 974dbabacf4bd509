package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cluster"
)

const sixthData = "../../testdata/fixtures/release-fcc0c2de/" // written by release 0.6.0

var sixthBinary = flag.String("sixth-release-binary", "", "run this seedlog binary, and regenerate the backup and the mirror in "+sixthData)

// archivedEpochs is the number of records in the topic "epochs". Each was written after a start, and so has its own leader epoch.
const archivedEpochs = 3

// archivedRegistry runs `seedlog schema` against a registry on the archived topic _schemas.
type archivedRegistry struct {
	t   *testing.T
	url string
}

func startArchivedRegistry(t *testing.T, d *devCluster) archivedRegistry {
	return archivedRegistry{t, startServing(t, d.shell().args("registry --listen 127.0.0.1:0"), "schema.registry.url=")[0]}
}

func (r archivedRegistry) expect(code int, command, want string) {
	r.t.Helper()
	expectSchemaCommand(r.t, code, want, "", strings.Fields("schema "+command+" --schema-registry "+r.url)...)
}

func (r archivedRegistry) file(name, text string) string {
	return write(r.t, filepath.Join(r.t.TempDir(), name), text)
}

// sale returns the arguments for a version of the subject sales-value, which has the given fields after its first.
func (r archivedRegistry) sale(fields string) string {
	file := r.file("sale.avsc", `{"type":"record","name":"Sale","fields":[{"name":"price","type":"Money"}`+fields+`]}`)
	return "sales-value --reference Money=money@1 " + file
}

const saleNote = `,{"name":"note","type":"string","default":"none"}`

func (r archivedRegistry) write(s shell) {
	money := r.file("money.avsc", `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`)
	s.expect(0, "schemas: [{subject: money, compatibility: full, file: "+money+"}]", "apply -f - --schema-registry "+r.url, "")
	r.expect(0, "register "+r.sale(""), "ID 2")
	r.expect(0, "register "+r.sale(saleNote), "ID 3")
	r.expect(0, "register click "+r.file("click.proto", `syntax = "proto3"; message Click { string page = 1; }`), "ID 4")
	r.expect(0, "register tag "+r.file("tag.json", `{"type":"string","maxLength":7}`), "ID 5")
	s.expect(0, `{"price":{"cents":250}}`, "produce sales --schema-registry "+r.url, "")
}

func (r archivedRegistry) checkAndExtend(s shell, restored bool) {
	r.expect(0, "list", "click\nmoney\nsales-value\ntag\n")
	r.expect(0, "get --id 4", "string page = 1")
	r.expect(0, "get --id 5", "maxLength")
	s.prints("consume sales -o start -e --schema-registry "+r.url, `{"price":{"cents":250},"note":"none"}`+"\n")
	r.expect(3, "check money "+r.file("money.avsc", `{"type":"record","name":"Money","fields":[]}`), "cents") // the default level would accept it
	r.expect(0, "register "+r.sale(""), "version 1 of sales-value, with the ID 2")
	r.expect(0, "register "+r.sale(saleNote+`,{"name":"n","type":"int","default":1}`), "version 3 of sales-value")
	if restored { // the old cluster may have given out the next ID after its last backup
		r.expect(1, "get --id 6", "not found")
	} else {
		r.expect(0, "get --id 6", `"name":"n"`)
	}
}

func TestWriteSixthReleaseBackupAndMirror(t *testing.T) {
	if *sixthBinary == "" {
		t.Skip("regenerates test data; needs -sixth-release-binary")
	}
	writeBackupWithSchemas(t, sixthData)
	writeLiftedRetention(t)
	writeArchivedMirror(t, sixthData)
}

func writeBackupWithSchemas(t *testing.T, folder string) {
	bucket := t.TempDir()
	d := startDev(t, 1, "-1s", lastingBackup(bucket)...)
	d.writeArchivedTopics()
	d.writeDeletedTopic(bucket)
	t.Run("schemas", func(t *testing.T) { startArchivedRegistry(t, d).write(d.shell()) })
	d.stop()
	for n := range archivedEpochs {
		node := startNode(t, d.node(1).File())
		d.await("backed up", backedUp)
		d.must(numbers(n, n), "produce", "epochs")
		d.must("", "cluster", "backup")
		node.Kill()
	}
	pack(t, folder+"backup.zip", map[string]string{"bucket": bucket, "data": d.node(1).Data()})
}

// writeLiftedRetention archives a restored node. Its restore has lifted the retention of "clicks", which a group has read half of.
func writeLiftedRetention(t *testing.T) {
	bucket := t.TempDir()
	d := startDev(t, 1, "-1s", lastingBackup(bucket)...)
	s := d.shell()
	s.runAll("topic create clicks -c retention.ms=3600000")
	s.expect(0, numbers(0, 9), "produce clicks", "")
	s.runAll("consume clicks -g billing -o start -n 5", "cluster backup")
	d.stop()
	if err := os.RemoveAll(d.node(1).Data()); err != nil {
		t.Fatal(err)
	}
	old, _ := d.restoreNode(1, "--dry-run")
	if _, errs := d.restoreNode(1, "--from", old.From, "--cluster-id", "lifted", "--standalone"); errs != "" {
		t.Fatal(errs)
	}
	node := startNode(t, d.node(1).File())
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
	s.expect(0, "", "config describe --topic clicks", "retention.ms=-1")
	if err := node.Terminate(waitTimeout); err != nil {
		t.Fatal(err)
	}
	pack(t, sixthData+"restored.zip", map[string]string{"bucket": bucket, "data": d.node(1).Data()})
}

// checkArchivedEpochs expects the leader epoch of each record in "epochs" to end right after that record.
func (d *devCluster) checkArchivedEpochs() {
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...))
	if err != nil {
		d.t.Fatal(err)
	}
	defer cl.Close()
	d.must("new\n", "produce", "epochs")
	epochs := strings.NewReader(d.must("", "consume", "epochs", "-o", "start", "-e", "-f", "%e "))
	for offset := range int64(archivedEpochs + 1) {
		var epoch int32
		if _, err := fmt.Fscan(epochs, &epoch); err != nil {
			d.t.Fatalf("offset %d: %v", offset, err)
		}
		ends, err := kadm.NewClient(cl).OffsetForLeaderEpoch(d.t.Context(), kadm.OffsetForLeaderEpochRequest{"epochs": {0: epoch}})
		if end := ends["epochs"][0]; err != nil || end.LeaderEpoch != epoch || end.EndOffset != offset+1 {
			d.t.Errorf("epoch %d of offset %d ends at %+v (%v)", epoch, offset, end, err)
		}
	}
}

func TestContinuesTheSchemasEpochsAndBackupOfTheSixthRelease(t *testing.T) {
	testBackupWithSchemas(t, sixthData)
}

// A killed node is upgraded, or restored from its bucket. It keeps its schemas and leader epochs, and continues the backup.
func testBackupWithSchemas(t *testing.T, folder string) {
	t.Parallel()
	for _, how := range []string{"upgraded", "restored"} {
		t.Run(how, func(t *testing.T) {
			d, bucket := resumeArchivedBackup(t, folder, how, func(string) {})
			d.checkArchivedTopics(29)
			d.checkArchivedEpochs()
			startArchivedRegistry(t, d).checkAndExtend(d.shell(), how == "restored")
			d.shell().prints("consume orders -g billing -n 5", numbers(15, 19))
			d.must(numbers(30, 39), "produce", "orders")
			d.must("", "cluster", "backup")
			d.await("backed up", backedUp)

			spare := startRehearsal(t, "--source-dir", bucket)
			spare.checkArchivedTopics(39)
			spare.shell().prints("consume orders -g billing -n 20", numbers(20, 39))
			startArchivedRegistry(t, spare).expect(0, "get sales-value --version 3", `"name":"n"`)
			startRehearsal(t, "--source-dir", bucket, "--topic", "gone").shell().prints("consume gone -o start -e", numbers(0, 9))
		})
	}
}

func TestKeepsTheRetentionThatTheSixthReleaseLifted(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	d := prepareDev(t, lastingBackup(bucket))
	unpack(t, sixthData+"restored.zip", "bucket", bucket)
	unpack(t, sixthData+"restored.zip", "data", d.node(1).Data())
	d.resume()
	s := d.shell()
	s.prints("consume clicks -g billing -n 5", numbers(5, 9))
	s.prints("consume clicks -o start -e", numbers(0, 9))
	s.prints("export", "topics:\n  - name: clicks\n    partitions: 1\n    replicas: 1\n    settings:\n      retention.ms: -1\n")
}

func TestContinuesAndPromotesTheMirrorsOfTheSixthRelease(t *testing.T) {
	testArchivedMirror(t, sixthData)
}

func TestTieredDataOfTheSixthRelease(t *testing.T) { testTieredRelease(t, sixthData+"tiered.zip") }
