package quorum

import (
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/storage"
	"seedlog/storage/record"
)

// StoredCredentials returns an image with the SCRAM credentials on this node's disk, committed or
// not. Voters need them to authenticate each other before the first election, when no image has
// been published. It must be called before Run.
func (h *Host) StoredCredentials(t *task.T) (*meta.Image, error) {
	var changes []meta.Record
	collect := func(records []meta.Record) {
		for _, r := range records {
			switch r.Body.(type) {
			case *meta.UserScramCredentialRecord, *meta.RemoveUserScramCredentialRecord:
				changes = append(changes, r)
			}
		}
	}
	snapshot := h.replayed.image
	if snapshot.MetadataVersion() == 0 {
		collect(h.bootstrap)
	}
	err := h.readLog(t, h.replayed.next, h.log.LogEndOffset(), storage.ToLogEnd, func(head *record.Header, batch []byte) error {
		if head.IsControl() {
			return nil
		}
		records, err := decodeRecords(nil, batch)
		collect(records)
		return err
	})
	if err != nil {
		return nil, err
	}
	image, _, err := snapshot.Apply(changes, h.log.LogEndOffset(), snapshot.Epoch)
	return image, err
}
