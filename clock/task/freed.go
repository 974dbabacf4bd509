package task

// Freed declares that the caller is done with b, which may now be reused. In the simulator, where the runtime
// has a [Policy], Freed overwrites b to expose any later read. In production it does nothing.
func Freed(rt Runtime, b []byte) {
	switch rt.Policy().(type) {
	case nil, *LockTimer:
		return
	}
	for i := range b {
		b[i] = 0xdb
	}
}
