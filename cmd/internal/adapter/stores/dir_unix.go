//go:build unix

package stores

import (
	"seedlog/cmd/internal/adapter/dirstore"
	"seedlog/disk/objstore"
)

func openDir(dir string, readOnly bool) (objstore.Store, error) {
	if readOnly {
		return dirstore.NewReadOnly(dir), nil
	}
	return dirstore.New(dir), nil
}
