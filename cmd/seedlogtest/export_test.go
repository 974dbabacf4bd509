package seedlogtest

// NoFaults starts the cluster without the connection wrappers that inject faults. They copy every response,
// which would distort a benchmark of the broker.
func NoFaults() Option { return func(o *options) { o.noFaults = true } }
