package mutant

import (
	"go/format"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// apply patches the file p/moved.go, and returns the result without white space.
func apply(t *testing.T, source, patch string) (string, error) {
	t.Helper()
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "p"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "p/moved.go"), []byte("package p\n"+source), 0o644); err != nil {
		t.Fatal(err)
	}
	m := &Mutant{Name: "m"}
	if err := m.parse("# expect: I1\n" + patch); err != nil {
		return "", err
	}
	files, err := m.Apply(root)
	if err != nil {
		return "", err
	}
	out, err := format.Source(files["p/moved.go"])
	return strings.TrimPrefix(strings.Join(strings.Fields(string(out)), " "), "package p "), err
}

func TestHunksMatchTokensWithinADeclaration(t *testing.T) {
	for _, c := range []struct{ name, source, patch, want string }{
		{"another function", "func f() { a() }\nfunc g() { a() }", "@@ p g\n-a()\n+b()", "func f() { a() } func g() { b() }"},
		{"a method", "func f() { a() }\nfunc (*T[K]) f() { a() }", "@@ p T.f\n-a()", "func f() { a() } func (*T[K]) f() {}"},
		{"comments", "func f() {\na() // new\n// b()\nb()\n}", "@@ p f\n a() // old\n-b()\n+c() // bug", "func f() { a() // old c() }"},
		{"split lines", "func f() {\na(\n1,\n2,\n)\n}", "@@ p f\n-a(1, 2)\n+a(2, 1)", "func f() { a(2, 1) }"},
		{"joined lines", "var v = T{A: 1, B: 2, C: 3}", "@@ p v\n-A: 1,\n@@ p v\n-C: 3,\n+C: 4,", "var v = T{B: 2, C: 4}"},
		{"a longer statement", "func f() {\nx = a + b\nx = a\n}", "@@ p f\n-x = a\n+x = 0", "func f() { x = a + b x = 0 }"},
		{"a new declaration", "const (\na = 1\nb = 2\n)", "@@ p b\n+var c int", "const ( a = 1 b = 2 ) var c int"},
		{"imports", "import \"os\"\nvar v = os.Args", "# import: io\n@@ p v\n-var v = os.Args\n+var v = io.EOF", `import "io" import _ "os" var v = io.EOF`},
		{"a unified diff", "func f() {\n\ta()\n}\n", "--- a/p/moved.go\n+++ b/p/moved.go\n@@ -1 +1 @@ func f\n-\ta()\n+\tb()", "func f() { b() }"},
	} {
		if got, err := apply(t, c.source, c.patch); err != nil || got != c.want {
			t.Errorf("%s: got %q and %v, want %q", c.name, got, err, c.want)
		}
	}
}

func TestAHunkThatDoesNotMatchOnceIsAnError(t *testing.T) {
	for patch, want := range map[string]string{
		"@@ p f\n-a()":                     "m: hunk 1: its old lines match f (p/moved.go:2) 2 times",
		"@@ p f\n-c()":                     "0 times",
		"@@ p g\n-a()":                     "p declares g 0 times",
		"@@ q f\n-a()":                     "no such file",
		"@@ p\n-a()":                       "@@ PACKAGE NAME",
		"@@ p f\n-b()\n@@ p f\n b()\n-a()": "hunk 2: it overlaps",
	} {
		if _, err := apply(t, "func f() { a(); b(); a() }", patch); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", patch, err, want)
		}
	}
}
