package main

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/cover"
)

func TestCoverageListsUnreachedCode(t *testing.T) {
	t.Chdir(t.TempDir())
	const source = "package p\nfunc partly(b bool) {\nif b {\nprintln()\n}\n}\nfunc never() { println() }\nfunc fully() { println() }\n"
	if err := os.WriteFile("p.go", []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	profiles, err := cover.ParseProfilesFromReader(strings.NewReader(`mode: set
seedlog/p.go:2.21,3.6 1 1
seedlog/p.go:3.6,5.2 1 0
seedlog/p.go:7.14,7.27 1 0
seedlog/p.go:8.14,8.27 1 1
seedlog/cmd/campaign/main.go:1.1,2.1 9 0
`))
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	const want = `p.go:2: partly: lines 3-5
p.go:7: never: never called
 50.0% of     4 statements reached: .
 50.0% of     4 statements reached: total
`
	if err := printCoverage(&got, profiles); err != nil || got.String() != want {
		t.Errorf("got %v and\n%s", err, &got)
	}
}
