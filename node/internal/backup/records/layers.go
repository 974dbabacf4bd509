package records

// This file reads and deletes the layers of catalogs.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/backup/catalog"
	"seedlog/node/internal/bucket"
)

// layerReaders is the number of layers that are read in parallel.
const layerReaders = 8

// readLayers reads both copies of each layer. It succeeds if one of each is intact, and then also returns the
// keys of the copies that are missing or damaged.
func readLayers(t *task.T, s objstore.Store, chain catalog.Chain) (layers []catalog.Patch, damaged []string, err error) {
	layers = make([]catalog.Patch, chain.Layers)
	errs := make([][2]error, chain.Layers)
	for i := range errs {
		errs[i] = [2]error{objstore.ErrTimeout, objstore.ErrTimeout} // stays if the task is stopped
	}
	inParallel(t, min(layerReaders, chain.Layers), clock.Never, func(t *task.T, first int) {
		for i := first; i < chain.Layers; i += layerReaders {
			for n, name := range chain.Copies(i) {
				_, errs[i][n] = bucket.ReadWhole(t, s, name.Key(), catalog.MaxBytes, func(b []byte) error {
					patch, err := catalog.DecodeLayer(b)
					if err == nil {
						layers[i] = patch
					}
					return err
				})
			}
			if errs[i][0] != nil && errs[i][1] != nil {
				return
			}
		}
	})
	for i, pair := range errs {
		for n, err := range pair {
			if bucket.IsLost(err) {
				damaged = append(damaged, chain.Copies(i)[n].Key())
			} else if err != nil && pair[1-n] != nil {
				return nil, nil, err
			}
		}
		if pair[0] != nil && pair[1] != nil {
			return nil, nil, fmt.Errorf("%w: neither copy of a layer is intact: %v", catalog.ErrDamaged, pair[0])
		}
	}
	return layers, damaged, nil
}

// layerFiles tracks the layers in the store.
type layerFiles struct {
	names []catalog.LayerName
	// oldest is the oldest copy of a catalog that was examined. No catalog from that one on refers to a chain that
	// began below the sequence number neededFrom.
	oldest     catalog.CopyName
	neededFrom int64
}

func (f *layerFiles) list(t *task.T, s objstore.Store) error {
	listing, err := objstore.ListAll(t, s, catalog.LayerPrefix, bucket.RequestTimeout.In(t.Runtime()))
	if err != nil {
		return err
	}
	*f = layerFiles{}
	for _, o := range listing {
		if name, ok := catalog.ParseLayerKey(o.Key); ok {
			f.names = append(f.names, name)
		}
	}
	return nil
}

// put stores both copies of a chain's last layer.
func (f *layerFiles) put(t *task.T, s objstore.Store, chain catalog.Chain, data []byte) error {
	for _, name := range chain.Copies(chain.Layers - 1) {
		f.names = append(f.names, name)
		if _, err := putCatalog(t, s, name.Key(), data, objstore.Condition{}); err != nil {
			return err
		}
	}
	return nil
}

// expired returns the keys of the layers that no catalog refers to, given the oldest stored copy and the chain in
// use. A writer never returns to an earlier chain, so these are the layers of the chains before that copy's.
func (f *layerFiles) expired(t *task.T, s objstore.Store, oldest catalog.CopyName, inUse catalog.Chain) (keys []string, err error) {
	mayExpire := func(n catalog.LayerName) bool {
		return n.Sequence < min(oldest.Sequence, cmp.Or(inUse.Sequence, oldest.Sequence))
	}
	if oldest != f.oldest && slices.ContainsFunc(f.names, mayExpire) {
		switch head, _, err := readHead(t, s, oldest.Key()); {
		case err == nil:
			f.neededFrom = head.Chain.Sequence
		case !bucket.IsLost(err) && !errors.Is(err, bucket.ErrUnreadable): // the layers wait until an unreadable copy has expired
			return nil, err
		}
		f.oldest = oldest
	}
	for _, name := range f.names {
		if name.Sequence < f.neededFrom && mayExpire(name) {
			keys = append(keys, name.Key())
		}
	}
	return keys, nil
}
