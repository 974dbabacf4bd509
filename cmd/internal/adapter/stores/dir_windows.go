package stores

import (
	"errors"

	"seedlog/disk/objstore"
)

func openDir(string, bool) (objstore.Store, error) {
	return nil, errors.New("remote.storage.dir does not work on Windows, which cannot lock or sync a folder: use a bucket")
}
