package campaign

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"seedlog/checker"
	"seedlog/cmd/internal/campaign/runpage"
	"seedlog/scenarios"
)

func replayCommand(args []string) error {
	f := flag.NewFlagSet("replay", flag.ExitOnError)
	details := f.Bool("details", false, "also print the seed's choices, and all violations and stacks")
	return withSelection(f, args, func(_ context.Context, s *selection) error {
		o, err := s.worker.send(request{Run: s.run, Report: true, Details: *details})
		if err != nil {
			return err
		}
		fmt.Println(s.run.Drift(o.Trace) + o.Report)
		if !o.OK {
			return errors.New("the run failed with " + checker.Label(o.Found))
		}
		return nil
	})
}

func explainCommand(args []string) error {
	f := flag.NewFlagSet("explain", flag.ExitOnError)
	out := f.String("o", "run.html", "page to write")
	var zoom runpage.Zoom
	f.DurationVar(&zoom.Length, "zoom", runpage.DefaultZoom, "simulated time that the close-up covers")
	f.DurationVar(&zoom.End, "at", 0, "simulated time at which the close-up ends (default: the violation)")
	return withSelection(f, args, func(_ context.Context, s *selection) error {
		if zoom.Length <= 0 || zoom.End < 0 {
			return errors.New("-zoom must be positive, and -at must not be negative")
		}
		return writePage(*out, s.worker, s.run, zoom)
	})
}

func writePage(path string, w *worker, run scenarios.Replay, zoom runpage.Zoom) error {
	if scenarios.IsModel(run.Scenario) {
		return fmt.Errorf("%s is a model, which has no nodes to draw; `campaign replay` prints the steps before a failure", run.Scenario)
	}
	o, err := w.send(request{Run: run, Report: true, Timeline: true})
	if err != nil {
		return err
	}
	if o.Timeline == nil {
		return fmt.Errorf("the run left no timeline:\n%s", o.Report)
	}
	fmt.Println(run.Drift(o.Trace) + o.Line)
	title := fmt.Sprintf("Seed %d of %s", run.Seed, run.Scenario)
	if run.Mutant != "" {
		title += " with " + run.Mutant
	}
	if run.Reduction != nil {
		title += ", shrunk"
	}
	return writeHTML(path, runpage.Page{Title: title, Report: o.Report, Timeline: o.Timeline, Zoom: zoom}.Write)
}

func writeHTML(path string, write func(io.Writer) error) error {
	var page bytes.Buffer
	if err := write(&page); err != nil {
		return err
	}
	if err := os.WriteFile(path, page.Bytes(), 0o644); err != nil {
		return err
	}
	fmt.Println("wrote " + path)
	return nil
}
