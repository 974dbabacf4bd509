//go:build nocloud

package stores

import (
	"fmt"

	"seedlog/disk/objstore"
	"seedlog/node/config"
)

func openBucket(o config.ObjectStore) (store objstore.Store, release func(), err error) {
	return nil, nil, fmt.Errorf("%s.* needs a cloud SDK, which the build tag nocloud left out of this program: "+
		"remove these settings, or use a build without that tag", o.Service.Settings())
}

// defaultEndpoint only has to tell the clouds apart, because no bucket is opened.
func defaultEndpoint(o config.ObjectStore) string {
	return "https://" + o.Service.Settings() + ".invalid"
}
