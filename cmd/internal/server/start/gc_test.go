package start

import "testing"

func TestOnlyAnIdleNodeWithMuchGarbageReleasesMemory(t *testing.T) {
	const mib = 1 << 20
	before := heapUsage{allocated: 1000 * mib}
	for now, want := range map[heapUsage]bool{
		{allocated: 1000 * mib, live: 400 * mib, held: 600 * mib}: true,
		{allocated: 1010 * mib, live: 400 * mib, held: 600 * mib}: false,
		{allocated: 1000 * mib, live: 400 * mib, held: 480 * mib}: false,
		{allocated: 1000 * mib, live: 400 * mib, held: 300 * mib}: false,
	} {
		if got := now.worthReleasing(before); got != want {
			t.Errorf("%+v: got %v, want %v", now, got, want)
		}
	}
}
