package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

// unsafeText returns b as a string without copying it. Use the string only for lookups and do not keep it,
// because b points into a request's buffer, which will be reused.
func unsafeText(b []byte) string { return kbin.UnsafeString(b) }

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
