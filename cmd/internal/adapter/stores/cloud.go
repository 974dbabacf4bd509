//go:build !nocloud

package stores

import (
	"cmp"
	"fmt"
	"path"

	"seedlog/cmd/internal/adapter/azurestore"
	"seedlog/cmd/internal/adapter/gcsstore"
	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/cmd/internal/adapter/s3store"
	"seedlog/disk/objstore"
	"seedlog/node/config"
)

// checksumProbe is the object with which a store finds out whether its service enforces CRC-32C.
const checksumProbe = "probe/checksum"

func openBucket(o config.ObjectStore) (store objstore.Store, release func(), err error) {
	var service httpstore.Service
	probe := path.Join(o.Prefix, checksumProbe)
	switch o.Service {
	case config.StoreS3:
		service, err = s3store.New(s3store.Config{
			Bucket: o.Bucket, Endpoint: o.Endpoint, Region: o.Region, InstanceMetadata: o.InstanceMetadata,
			Profile: o.Profile, AddressingStyle: o.AddressingStyle, Encryption: o.SSEAlgorithm, KMSKeyID: o.KMSKeyID,
		})
	case config.StoreAzure:
		probe = "" // Azure has no CRC-32C
		service, err = azurestore.New(azurestore.Config{
			Account: o.Account, Container: o.Bucket, Endpoint: o.Endpoint, AccountKey: o.AccountKey, SASToken: o.SASToken, WorkloadIdentity: o.InstanceMetadata,
		})
	case config.StoreGCS:
		service, err = gcsstore.New(gcsstore.Config{
			Bucket: o.Bucket, Endpoint: o.Endpoint, CredentialsFile: o.CredentialsFile, WorkloadIdentity: o.InstanceMetadata,
		})
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", o.Service.Settings(), err)
	}
	return objstore.WithPrefix(httpstore.New(service, probe), o.Prefix), service.Close, nil
}

func defaultEndpoint(o config.ObjectStore) string {
	switch o.Service {
	case config.StoreAzure:
		return azurestore.DefaultEndpoint(o.Account)
	case config.StoreGCS:
		return gcsstore.DefaultEndpoint
	}
	return cmp.Or(s3store.DefaultEndpoint(), "https://s3.amazonaws.com")
}
