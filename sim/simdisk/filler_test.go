package simdisk

import (
	"bytes"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

func TestBallastTakesSpaceAndChangesLikeOtherBytes(t *testing.T) {
	const ballast, other = 0xb5, 'o'
	for seed := range uint64(100) {
		run := func(v byte) (content []byte, used int64, written int) {
			m := newMachine(t, seed, Config{Latency: None{}, Capacity: 32 << 10})
			m.boot(t, func(tk *task.T, d *Mount) {
				f := must(d.Open(tk, "/data/f", disk.Create))
				check(d.SyncDir(tk, "/data"))
				must(f.WriteAt(tk, filled(v, 4096), 0))
				check(f.Sync(tk))
				written, _ = f.WriteAt(tk, filled(v, 64<<10), 4096)
				if stored := len(m.d.slab) > 0; v == ballast && stored {
					t.Error("ballast got blocks of its own")
				}
				must(f.WriteAt(tk, filled('x', 700), 3900))
				check(f.Truncate(tk, 9000))
			})
			m.d.PowerLoss()
			content, _ = m.d.ReadFile("/data/f")
			return bytes.ReplaceAll(content, []byte{ballast}, []byte{other}), m.d.used, written
		}
		got, used, written := run(ballast)
		want, wantUsed, wantWritten := run(other)
		if !bytes.Equal(got, want) || used != wantUsed || written != wantWritten || !bytes.Equal(filler[:], filled(ballast, sectorSize)) {
			t.Fatalf("seed %d: the contents differ, or %d bytes in %d sectors are not %d in %d", seed, written, used, wantWritten, wantUsed)
		}
	}
}
