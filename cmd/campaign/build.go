package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
)

// build is the executable that workers run: this one, or a copy compiled with a mutant.
type build struct {
	self, binary string
	mutant       *mutant
	tmp          string
}

func newBuild(mutantName string) (*build, error) {
	self, err := os.Executable()
	b := &build{self: self, binary: self}
	if err != nil || mutantName == "" {
		return b, err
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	if b.mutant, err = readMutant(filepath.Join("testdata", "mutants", mutantName+".patch")); err != nil {
		return nil, fmt.Errorf("cannot load the mutant; run this in the repository's root: %w", err)
	}
	if b.tmp, err = os.MkdirTemp("", "seedlog-mutant"); err != nil {
		return nil, err
	}
	fmt.Fprintf(os.Stderr, "compiling with the mutant %s\n", mutantName)
	b.binary = filepath.Join(b.tmp, "campaign")
	if out, err := compile(root, b.tmp, b.mutant.Name, []*mutant{b.mutant}, "-o", b.binary, "./cmd/campaign"); err != nil {
		b.remove()
		return nil, fmt.Errorf("%s does not compile: %w\n%s", mutantName, err, out)
	}
	return b, nil
}

func (b *build) remove() {
	if b.tmp != "" {
		os.RemoveAll(b.tmp)
	}
}

func (b *build) worker() *worker { return workerOf(b.binary, "") }

// id is a hash of this executable.
func (b *build) id() (string, error) {
	content, err := os.ReadFile(b.self)
	return fmt.Sprintf("%.6x", sha256.Sum256(content)), err
}

// revision is the commit that this executable was built from, or "".
func revision() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return fmt.Sprintf("%.12s", s.Value)
			}
		}
	}
	return ""
}
