package remotelog

import (
	"runtime"
	"testing"
)

// BenchmarkManifestHeap reports the live heap of a manifest with 100,000 entries that was read from its
// objects, and what each further upload allocates.
func BenchmarkManifestHeap(b *testing.B) {
	m, pages := Manifest{Location: location}, map[string][]byte{}
	for i := range int64(100_000) {
		m.ID.Sequence++
		m.Entries, m.End = append(m.Entries, Entry{ID: m.ID, Base: i, End: i + 1, Bytes: 1 << 30, IndexBytes: 1 << 10}), i+1
		key, page := m.SealPage(PageEntries)
		pages[key] = page
	}
	object := m.Encode()
	var before, read, appended runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	got, err := DecodeManifest(object, location)
	if err == nil {
		err = got.AddPages(&Manifest{}, func(key string) ([]byte, error) { return pages[key], nil })
	}
	if err != nil || len(got.Entries) != len(m.Entries) {
		b.Fatal(len(got.Entries), err)
	}
	runtime.GC()
	runtime.ReadMemStats(&read)
	runtime.KeepAlive([]any{m, pages, object})
	got.Append(Entry{Base: got.End, End: got.End + 1}, nil)
	runtime.ReadMemStats(&appended)
	b.ReportMetric(float64(read.HeapAlloc-before.HeapAlloc)/1e6, "MB-live")
	b.ReportMetric(float64(read.TotalAlloc-before.TotalAlloc)/1e6, "MB-allocated-to-read")
	b.ReportMetric(float64(appended.TotalAlloc-read.TotalAlloc)/1e6, "MB-allocated-per-upload")
}
