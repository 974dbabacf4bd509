package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// differences describes each field in which Seedlog's response differs from Kafka's, in sorted order. If a
// struct's error code differs, the struct's other fields are left out.
func differences(seedlog, kafka fields) []string {
	if maps.Equal(seedlog, kafka) {
		return nil
	}
	line := func(path string) string {
		return fmt.Sprintf("%s: seedlog=%.100s kafka=%.100s", path, seedlog[path], kafka[path])
	}
	differs := func(path string) bool {
		a, inSeedlog := seedlog[path]
		b, inKafka := kafka[path]
		return a != b || inSeedlog != inKafka
	}
	if differs("Connection") {
		return []string{line("Connection")}
	}
	// cause returns the path of the outermost ErrorCode that differs among the structs that enclose path. If none
	// differs, it returns path.
	cause := func(path string) string {
		for i := range len(path) {
			if (i == 0 || path[i-1] == '.') && differs(path[:i]+"ErrorCode") {
				return path[:i] + "ErrorCode"
			}
		}
		return path
	}
	lines := map[string]bool{}
	for _, f := range []fields{seedlog, kafka} {
		for path := range f {
			if differs(path) {
				lines[line(cause(path))] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(lines))
}

// errorCodes lists the distinct error codes, with "closed" for a closed connection.
func (f fields) errorCodes() []string {
	codes := map[string]bool{}
	for path, value := range f {
		if path == "Connection" || strings.HasSuffix("."+path, ".ErrorCode") {
			codes[value] = true
		}
	}
	return slices.Sorted(maps.Keys(codes))
}

func succeeded(resp kmsg.Response) bool {
	return slices.Equal(flatten(resp).errorCodes(), []string{"NONE"})
}

// The function "only" filters f in place, and keeps the fields whose path contains at least one of the given
// substrings.
func only(f fields, parts ...string) fields {
	maps.DeleteFunc(f, func(path, _ string) bool {
		return !slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(path, p) })
	})
	return f
}
