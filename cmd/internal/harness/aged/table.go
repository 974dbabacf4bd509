package main

import (
	"fmt"
	"strings"
	"time"
)

// measurement is the result of one step in one column.
type measurement struct {
	wait   time.Duration // the longest of any client
	memory int64         // the most bytes that a node had resident
}

// target is the longest wait that an aged cluster should have, given that of an empty one.
func target(empty time.Duration) time.Duration { return max(2*empty, time.Second) }

// table formats the measurements of each column. A column lacks the steps that it has not reached.
func table(columns map[string][]measurement) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-16s %20s %20s %20s %9s\n", "step", "aged", "empty", "aged, last release", "target")
	for i, step := range steps {
		fmt.Fprintf(&b, "%-16s", step.name)
		for _, column := range []string{agedColumn, emptyColumn, releaseColumn} {
			if m := columns[column]; i < len(m) {
				fmt.Fprintf(&b, " %8.2f s %5d MiB", m[i].wait.Seconds(), m[i].memory>>20)
			} else {
				fmt.Fprintf(&b, " %20s", "-")
			}
		}
		if aged, empty := columns[agedColumn], columns[emptyColumn]; i < len(aged) && i < len(empty) {
			fmt.Fprintf(&b, " %7.2f s", target(empty[i].wait).Seconds())
			if aged[i].wait > target(empty[i].wait) {
				b.WriteString("  OVER")
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}
