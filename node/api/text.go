package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

// unsafeText returns b as a string without copying it. Use it only for lookups, because b points into a
// request frame.
func unsafeText(b []byte) string { return kbin.UnsafeString(b) }

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
