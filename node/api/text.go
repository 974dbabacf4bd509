package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

// unsafeText returns b as a string without copying it. Use it only for lookups, because b points into a
// request frame.
func unsafeText(b []byte) string { return kbin.UnsafeString(b) }

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// textMax is the maximum length of a protocol string, in bytes. A compact string could be longer, but would
// not fit the two-byte length in records and in older response versions.
const textMax = 1<<15 - 1
