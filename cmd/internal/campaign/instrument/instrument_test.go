package instrument

import (
	"os/exec"
	"path/filepath"
	"testing"

	"seedlog/cmd/internal/campaign/overlay"
)

const sample = `package main

import "errors"

type flag bool

var errStale = errors.New("stale")

func check(epoch, size int, strict flag, err error) error {
	if err != nil {
		return err
	}
	if epoch < 3 ||
		size > 9 {
		return errStale
	}
	if strict {
		size++
	}
	if size < 0 {
		panic("negative")
	}
	switch size { case 1: return errors.New("one") }
	switch {
	case err == nil:
		return nil
	default:
		return errStale
	}
}
`

const driver = `package main

import (
	"fmt"
	"slices"
	"time"

	"seedlog/sim/guard"
)

func main() {
	inNode := false
	hits := guard.Record(func() (time.Duration, string, bool) { return 0, "", inNode }, func() {
		check(5, 0, true, errStale)
		inNode = true
		fmt.Println(check(1, 0, false, nil), check(5, 0, true, nil), check(5, 2, true, nil))
	})
	for i, s := range guard.Sites() {
		has := func(way int) bool { return slices.Contains(hits.Outcomes, guard.Outcome(2*i+way)) }
		fmt.Printf("%d %s [%s] passed=%v taken=%v\n", s.Line, s.Text, s.Kind, has(0), has(1))
	}
}
`

func TestInstrumentedCodeCountsBothOutcomes(t *testing.T) {
	const dir = "cmd/internal/campaign/instrument/sample"
	source, err := File(dir+"/check.go", []byte(sample))
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "sample")
	if err := (overlay.Files{dir + "/check.go": source, dir + "/main.go": []byte(driver)}).Build("../../../..", "-o", binary, "./"+dir); err != nil {
		t.Fatal(err)
	}
	const want = `stale one <nil>
10 err != nil [error] passed=true taken=false
13 epoch < 3 [fence] passed=true taken=true
14 size > 9 [rejection] passed=true taken=false
17 strict [] passed=false taken=true
20 size < 0 [] passed=true taken=false
23 size: case 1 [rejection] passed=true taken=true
23 size: no case [] passed=true taken=true
25 !(err == nil) [error] passed=true taken=false
27 default [rejection] passed=true taken=false
`
	if got, err := exec.Command(binary).CombinedOutput(); err != nil || string(got) != want {
		t.Errorf("got %v and\n%s", err, got)
	}
}
