package declared

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func mustParse(t *testing.T, text string) *File {
	t.Helper()
	f, err := parse(strings.NewReader(text), "f", "testdata")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return f
}

func TestDocumentsAddToEachOtherInAnyOrder(t *testing.T) {
	const shared = "\nquotas: [{user: a, producer_byte_rate: 1}]\nschemas: [{subject: s, file: password.txt, type: avro}]\n---\n"
	const a = "topics: [{name: t, partitions: 2, settings: {x: 1}}]\nusers: [{name: u, mechanisms: [SCRAM-SHA-512]}]\nacls: []" + shared
	const b = "topics: [{name: t, replicas: 3, settings: {x: 1, y: null}}]\nusers: [{name: u, password: p}]" + shared
	want := mustParse(t, `topics: [{name: t, partitions: 2, replicas: 3, settings: {x: 1, y: null}}]
users: [{name: u, password: p, mechanisms: [SCRAM-SHA-512]}]
acls: []`+shared)
	for _, text := range []string{a + b, b + a} {
		if diff := cmp.Diff(want, mustParse(t, text), cmpopts.IgnoreTypes(Place(""))); diff != "" {
			t.Error(diff)
		}
	}
}

func TestContradictionsNameBothPlaces(t *testing.T) {
	for _, c := range [][3]string{
		{"settings: {x: @}", "1", "null"},
		{"settings: {ssl.key.password: @}", "010", "10"},
		{"topics: [{name: @}]", "a.b", "a_b"},
		{"topics: [{name: t, partitions: @}]", "1", "2"},
		{"topics: [{name: t, replicas: @}]", "3", "1"},
		{"topics: [{name: t, settings: {x: @}}]", "1", "2"},
		{"users: [{name: u, password: @}]", "s3cret", "s3cret2"},
		{"users: [{name: u, mechanisms: [SCRAM-SHA-@]}]", "256", "512"},
		{"quotas: [{user: u, producer_byte_rate: @}]", "1", "null"},
		{"schemas: [{subject: s, type: avro, file: @}]", "password.txt", "cluster.yaml"},
		{"schemas: [{subject: s, type: avro, file: password.txt, compatibility: @}]", "full", "none"},
	} {
		text := strings.Replace(c[0], "@", c[1], 1) + "\n---\n" + strings.Replace(c[0], "@", c[2], 1)
		_, err := parse(strings.NewReader(text), "f", "testdata")
		if err == nil {
			t.Errorf("%q is accepted", text)
		} else if got := err.Error(); !strings.HasPrefix(got, "f:3: ") || !strings.HasSuffix(got, "f:1") || strings.Contains(got, "s3cret") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
