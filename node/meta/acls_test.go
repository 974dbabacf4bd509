package meta

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEarlierImagesKeepTheirACLsAndQuotas(t *testing.T) {
	rng, present := rand.New(rand.NewPCG(1, 1)), map[string]bool{}
	images, want := []*Image{Empty()}, [][]string{nil}
	for offset := range 30 {
		var records []Record
		for range rng.IntN(300) {
			id := UUID{byte(rng.IntN(30)), byte(rng.IntN(30))}
			name := string(id[:2])
			var change Body = &AccessControlEntryRecord{ID: id, ResourceName: name}
			present[name] = rng.IntN(3) > 0
			if !present[name] {
				delete(present, name)
				change = &RemoveAccessControlEntryRecord{id}
			}
			records = append(records, Record{Body: change}, Record{Body: &ClientQuotaRecord{QuotaName: name, Remove: !present[name]}})
		}
		next, _, err := images[offset].Apply(records, int64(offset), 0)
		if err != nil {
			t.Fatal(err)
		}
		images, want = append(images, next), append(want, slices.Sorted(maps.Keys(present)))
	}
	for i, image := range images {
		var acls, quotas []string
		for r := range image.ACLs().From(AccessControlEntryRecord{}) {
			acls = append(acls, r.ResourceName)
		}
		for r := range image.Quotas().All() {
			quotas = append(quotas, r.QuotaName)
		}
		if !slices.Equal(acls, want[i]) || !slices.Equal(quotas, want[i]) {
			t.Errorf("image %d has %d ACLs and %d quotas, want %d", i, len(acls), len(quotas), len(want[i]))
		}
	}
}
