package seedlogtest

// NoFaults removes the wrappers that copy every response, so that a benchmark measures the broker alone.
func NoFaults() Option { return func(o *options) { o.noFaults = true } }
