//go:build linux

package bench

import (
	"fmt"
	"io"
	"runtime"
	"text/tabwriter"
)

// print writes the results.
func (r *limitsRun) print(w io.Writer) {
	fmt.Fprintf(w, "%s, %d cores, %d rounds, records of %d bytes, no codec, %d requests in flight (flush.messages=1: 64 producers)\n\n",
		runtime.GOOS+"/"+runtime.GOARCH, runtime.NumCPU(), r.rounds, r.recordSize, inFlight)
	head := []string{"path", "request", "raw MB/s", "broker MB/s", "ratio", "broker CPU s/GB"}
	var lines [][]string
	for _, row := range r.rows {
		lines = append(lines, []string{
			row.name, fmt.Sprint(row.request), spread(row.raw, 0), spread(row.broker, 0), spread(row.broker.dividedBy(row.raw), 2), spread(row.cpu, 2),
		})
	}
	if len(lines) > 0 || len(r.replicatedRows) == 0 {
		r.printRows(w, head, lines)
	}
	if len(r.replicatedRows) > 0 {
		if len(lines) > 0 {
			fmt.Fprintln(w)
		}
		r.printRows(w, replicatedHead, r.replicatedRows)
	}
	if len(r.notes) > 0 {
		fmt.Fprintln(w)
	}
	for _, m := range r.notes {
		if r.format == "markdown" {
			m = "- " + m
		}
		fmt.Fprintln(w, m)
	}
}

func printTable(w io.Writer, head []string, lines [][]string) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, line := range append([][]string{head}, lines...) {
		for _, cell := range line {
			fmt.Fprint(t, cell+"\t")
		}
		fmt.Fprintln(t)
	}
	t.Flush()
}

func printMarkdown(w io.Writer, head []string, lines [][]string) {
	row := func(cells []string) {
		for _, cell := range cells {
			fmt.Fprint(w, "| "+cell+" ")
		}
		fmt.Fprintln(w, "|")
	}
	row(head)
	rule := make([]string, len(head))
	for i := range rule {
		rule[i] = "---"
	}
	row(rule)
	for _, line := range lines {
		row(line)
	}
}
