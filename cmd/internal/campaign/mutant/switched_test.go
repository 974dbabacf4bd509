package mutant

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seedlog/sim/mutantswitch"
)

func TestOneExecutableSwitchesBetweenMutants(t *testing.T) {
	const root, dir = "../../../..", "cmd/internal/campaign/mutant/testdata/sample"
	cases := []struct{ name, hunks, want string }{
		{"", "", "2 30 false"},
		{
			"method",
			"@@\n-\tc.n += len(more)\n+\tc.n += slices.Max(more) + seven()\n }\n+\n+func seven() int { return 7 }\n@@\n \t\"fmt\"\n+\t\"slices\"\n",
			"9 30 true",
		},
		{"generic", "@@\n-\t\tif n > limit {\n+\t\tif n > limit+1 {\n", "2 70 true"},
		{"redeclared", "@@\n+\ttotal, extra := N(5), 0\n+\t_ = extra\n next:\n", "2 80 true"},
		{"idle", "@@\n-\treturn 1\n+\treturn 2\n", "2 30 false"},
		// The function Switched cannot include the next two mutants, so selecting them has no effect. The first
		// changes a constant, and the second declares a function that the mutant "method" also declares.
		{"constant", "@@\n-const limit = 3\n+const limit = 4\n", "2 30 false"},
		{"collision", "@@\n-\tc.n += len(more)\n+\tc.n += seven()\n }\n+\n+func seven() int { return 8 }\n", "2 30 false"},
	}
	var list []*Mutant
	for _, c := range cases[1:] {
		m := &Mutant{Name: c.name}
		if err := m.parse("# expect: I1\n+++ b/" + dir + "/main.go\n" + c.hunks); err != nil {
			t.Fatal(err)
		}
		list = append(list, m)
	}
	files, included, err := Switched(root, list)
	if err != nil || len(included) != 4 || included["constant"] || included["collision"] {
		t.Fatalf("included %v: %v", included, err)
	}
	binary := filepath.Join(t.TempDir(), "sample")
	if err := files.Build(root, "-o", binary, "./"+dir); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		cmd := exec.Command(binary)
		cmd.Env = []string{mutantswitch.Variable + "=" + c.name}
		if got, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(got)) != c.want {
			t.Errorf("%q printed %q, want %q: %v", c.name, got, c.want, err)
		}
	}
}
