package campaign

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"seedlog/cmd/internal/campaign/results"
)

func reportCommand(args []string) error {
	f := flag.NewFlagSet("report", flag.ExitOnError)
	out := f.String("o", "report.html", "page to write")
	jsonOut := f.String("json", "", "also write the report as JSON, for the next report's -previous")
	previous := f.String("previous", "", "the -json file of the previous report")
	check := f.Bool("check", false, "exit with 1 unless every area is green")
	var dirs []string
	for _ = f.Parse(args); f.NArg() > 0; _ = f.Parse(f.Args()[1:]) { // flags may follow directories
		dirs = append(dirs, f.Arg(0))
	}
	if len(dirs) == 0 {
		return errors.New("report needs the directories that `campaign run -out` wrote")
	}
	if isSet(f, "json") && *jsonOut == "" {
		return errors.New("-json needs a file name")
	}
	for _, path := range []string{*jsonOut, *previous} {
		if path != "" && sameFile(path, *out) {
			return fmt.Errorf("-o %s would overwrite a JSON report", *out)
		}
	}
	for _, path := range []string{*out, *jsonOut} {
		if results.IsShardFile(path) {
			return fmt.Errorf("%s has the name of a shard's results; choose another", path)
		}
	}

	r, err := results.Merge(dirs)
	if err != nil {
		return err
	}
	var history results.History
	if isSet(f, "previous") { // an empty value, as from an unset variable, must not begin a new history
		if history, err = results.ReadHistory(*previous); err != nil {
			return fmt.Errorf("-previous: %w", err)
		}
	}
	if err := r.Continue(history); err != nil {
		return err
	}

	printReport(os.Stdout, r)
	if err := writeHTML(*out, r.Write); err != nil {
		return err
	}
	if *jsonOut != "" {
		if err := results.WriteJSON(*jsonOut, r.History); err != nil {
			return err
		}
		fmt.Println("wrote " + *jsonOut)
	}

	if *check {
		return r.Check()
	}
	return nil
}

// sameFile reports whether two paths are equal, or lead to the same existing file.
func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	if errA != nil || errB != nil {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	return os.SameFile(first, second)
}

func printReport(out io.Writer, r *results.Report) {
	fmt.Fprintf(out, "shards=%d runs=%d failures=%d signatures=%d\n", len(r.Shards), r.Totals.Runs, r.Totals.Failures, len(r.Groups))
	for _, warning := range r.Warnings {
		fmt.Fprintln(out, "incomplete: "+warning)
	}
	printScenarios(out, r.Totals)
	printGroups(out, r.Groups)

	for _, v := range r.Verdicts() {
		fmt.Fprintf(out, "verdict for %s: %s, %d of %d runs failed\n", v.Area, v.Result, v.Failures, v.Runs)
	}
	for _, s := range r.Shards {
		if idle := s.IdleChecks(); len(idle) > 0 {
			fmt.Fprintf(out, "checks that judged nothing in %s: %v\n", s.Plan.Name(), idle)
		}
	}

	fmt.Fprintln(out, "history: "+r.History.Scope())
	for _, k := range r.History.Kinds {
		printKind(out, k)
	}
}

func printKind(out io.Writer, k *results.Kind) {
	fmt.Fprintf(out, "%s: %s\n", k.Mark(), k.Name)
	switch k.Status {
	case results.New:
		fmt.Fprintf(out, "  first at %s; %v\n", k.FirstCommit, k.Latest)
	case results.Recurring:
		fmt.Fprintf(out, "  first at %s; now %v; overall %v\n", k.FirstCommit, k.Latest, k.Overall)
	case results.NotSeen:
		fmt.Fprintf(out, "  first at %s, last at %s; %v, then none in %v\n", k.FirstCommit, k.LastCommit, k.Overall, k.Absent.Round(time.Second))
	}
	fmt.Fprintf(out, "  smallest run: %v\n", k.Smallest)

	for _, s := range k.Present() {
		fmt.Fprintf(out, "  %s in %s (%dx): %s\n", s.Status, s.Area, s.Count, s.Signature)
	}
}
