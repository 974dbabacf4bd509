package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// correction accepts the failures of one test, and of its subtests, whose messages contain a text.
type correction struct {
	test, text, wrongResult string
	used                    bool
}

type corrections []*correction

func readCorrections(path string) (all corrections, err error) {
	list, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	for i, line := range strings.Split(string(list), "\n") {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(line, " | ")
		for j := range fields {
			fields[j] = strings.TrimSpace(fields[j])
		}
		if len(fields) != 3 || slices.Contains(fields, "") {
			return nil, fmt.Errorf("%s:%d: write TEST | TEXT | WRONG RESULT", path, i+1)
		}
		all = append(all, &correction{test: fields[0], text: fields[1], wrongResult: fields[2]})
	}
	return all, nil
}

// find returns the correction that explains a failure and marks it as used, or returns nil.
func (all corrections) find(f failure) *correction {
	for _, c := range all {
		if strings.HasPrefix(f.test+"/", c.test+"/") && strings.Contains(f.message, c.text) {
			c.used = true
			return c
		}
	}
	return nil
}
