package container

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/server/nodeflags"
	"seedlog/node/config"
)

func TestAContainerLoadsOrReportsEachFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SEEDLOG_APPLY", "a")
	cfg, _, err := config.Parse(nodeflags.QuickStart)
	for _, name := range []string{"a", "b"} {
		err = errors.Join(err, os.WriteFile(name, []byte("topics: [{name: "+name+"}]"), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{"": "1 []", "--apply a --apply b": "2 []", "--apply b": "1 [SEEDLOG_APPLY=a is ignored"} {
		d, c := new(declarations), new(cobra.Command)
		d.register(c)
		if err := errors.Join(c.ParseFlags(strings.Fields(flags)), d.load(cfg)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(len(d.file.Topics), d.file.Warnings); !strings.HasPrefix(got, want) {
			t.Errorf("%q: the number of topics and the warnings are %s, want %s", flags, got, want)
		}
	}
}
