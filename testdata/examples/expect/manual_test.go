package expect_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Each Python block in the manual, and each Go block that defines a function, must be copied from a tested
// example.
func TestTheManualShowsTheExamples(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	examples := read("../producer/producer_test.go") + read("../bugs/pipeline_test.go") + read("../python/invoices.py")
	for page, want := range map[string]int{"docs/fault-testing.md": 2} {
		found := 0
		for _, block := range regexp.MustCompile("(?s)```(go|python)\n(.*?)```").FindAllStringSubmatch(read("../../../"+page), -1) {
			if block[1] == "go" && !strings.Contains(block[2], "func ") {
				continue
			}
			found++
			if !strings.Contains(examples, block[2]) {
				t.Errorf("%s shows code that is in no example:\n%s", page, block[2])
			}
		}
		if found != want {
			t.Errorf("%s shows %d examples, want %d", page, found, want)
		}
	}
}
