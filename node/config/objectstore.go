package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// ObjectStore is the settings of tiered storage's object store. Kafka leaves them to plugins.
type ObjectStore struct {
	// Enabled is remote.log.storage.system.enable.
	Enabled bool
	// Service is the API of the bucket.
	Service StoreService
	// At most one of Dir and Bucket is set. On Azure, Bucket is the container.
	Dir, Bucket string
	// Endpoint is empty, or an http or https URL. It has a path only on Azure.
	Endpoint, Region string
	// Prefix has no slash at either end.
	Prefix string
	// InstanceMetadata allows credentials from the platform: instance metadata on S3, and a workload identity elsewhere.
	InstanceMetadata bool
	BackupIntervalMs int64
	// Profile names a profile in AWS's shared files, and KMSKeyID is the key for SSE-KMS. Both may be empty.
	Profile, KMSKeyID string
	// AddressingStyle is "auto", "path" or "virtual". Empty means "auto".
	AddressingStyle string
	// SSEAlgorithm is "AES256", "aws:kms" or empty.
	SSEAlgorithm string
	// Account is the Azure storage account. AccountKey and SASToken are its secrets, and may be empty.
	Account, AccountKey, SASToken string
	// CredentialsFile is the path of Google credentials, or empty.
	CredentialsFile string

	mixed bool // the settings of several services are set
}

// StoreService is the API of an object store.
type StoreService int

// The APIs of object stores.
const (
	StoreS3 StoreService = iota
	StoreAzure
	StoreGCS
)

// Settings returns what the names of the service's settings begin with, such as "remote.storage.s3".
func (s StoreService) Settings() string {
	return "remote.storage." + [...]string{"s3", "azure", "gcs"}[s]
}

func (s StoreService) bucketSetting() string {
	if s == StoreAzure {
		return s.Settings() + ".container"
	}
	return s.Settings() + ".bucket"
}

func objectStoreDefs() []*Def {
	return []*Def{
		def("remote.storage.azure.account", String, "", "The Azure storage account."),
		unset("remote.storage.azure.account.key", Password,
			"The storage account's key. Without credentials in the settings, AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN applies."),
		def("remote.storage.azure.container", String, "", "The Azure Blob Storage container of tiered storage and the backup."),
		def("remote.storage.azure.endpoint", String, "", "The URL of the account's blob service. Empty means Azure's public cloud."),
		def("remote.storage.azure.prefix", String, "", "The prefix of all blob names. Each cluster needs its own."),
		unset("remote.storage.azure.sas.token", Password, "A shared access signature that allows reading, writing, deleting and listing in the container."),
		def("remote.storage.azure.workload.identity.enable", Boolean, "false",
			"Whether to use the pod's workload identity, or else the machine's managed identity."),
		def("remote.storage.backup.interval.ms", Long, "60000",
			"How often changed topics, ACLs, group offsets and, if enabled, records are backed up, in milliseconds.").
			atLeast(100).dynamic(ClusterWide),
		def("remote.storage.dir", String, "", "A directory that takes the place of a bucket. All brokers must run on its machine."),
		def("remote.storage.gcs.bucket", String, "", "The Google Cloud Storage bucket of tiered storage and the backup."),
		def("remote.storage.gcs.credentials.file", String, "", "A JSON file with Google credentials. Empty means GOOGLE_APPLICATION_CREDENTIALS."),
		def("remote.storage.gcs.endpoint", String, "", "The URL of a private endpoint or an emulator. Empty means Google Cloud Storage."),
		def("remote.storage.gcs.prefix", String, "", "The prefix of all object names. Each cluster needs its own."),
		def("remote.storage.gcs.workload.identity.enable", Boolean, "false",
			"Whether credentials may come from the metadata server or from workload identity federation."),
		def("remote.storage.s3.addressing.style", String, "auto",
			"Where requests name the bucket: path, virtual (in the host name), or auto to choose by the endpoint."),
		def("remote.storage.s3.bucket", String, "", "The S3 bucket of tiered storage."),
		def("remote.storage.s3.endpoint", String, "",
			"The URL of an S3-compatible server. Empty means AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or else Amazon S3."),
		def("remote.storage.s3.instance.metadata.enable", Boolean, "false", "Whether credentials may come from the EC2 instance metadata service."),
		def("remote.storage.s3.prefix", String, "", "The prefix of all keys. Each cluster needs its own."),
		def("remote.storage.s3.profile", String, "", "The AWS profile that provides the credentials. It takes precedence over credentials in the environment."),
		def("remote.storage.s3.region", String, "", "The bucket's region. Empty means AWS_REGION, or else us-east-1."),
		def("remote.storage.s3.sse.algorithm", String, "",
			"The server-side encryption that each write asks for: AES256 or aws:kms. Empty means aws:kms if a KMS key is set, or else the bucket's default."),
		def("remote.storage.s3.sse.kms.key.id", String, "",
			"The ID, ARN or alias of the KMS key that encrypts new objects. Empty means the bucket's default encryption."),
	}
}

// ObjectStore returns the settings of the object store without validating them. [ObjectStore.Check] validates
// them.
func (c *Config) ObjectStore() ObjectStore {
	o := ObjectStore{
		Bucket:           c.text("remote.storage.s3.bucket"),
		Endpoint:         c.text("remote.storage.s3.endpoint"),
		Region:           c.text("remote.storage.s3.region"),
		Prefix:           c.text("remote.storage.s3.prefix"),
		Profile:          c.text("remote.storage.s3.profile"),
		SSEAlgorithm:     c.text("remote.storage.s3.sse.algorithm"),
		KMSKeyID:         c.text("remote.storage.s3.sse.kms.key.id"),
		AddressingStyle:  c.text("remote.storage.s3.addressing.style"),
		InstanceMetadata: c.flag("remote.storage.s3.instance.metadata.enable"),
	}
	for _, other := range [...]ObjectStore{{
		Service:          StoreAzure,
		Bucket:           c.text("remote.storage.azure.container"),
		Endpoint:         c.text("remote.storage.azure.endpoint"),
		Prefix:           c.text("remote.storage.azure.prefix"),
		Account:          c.text("remote.storage.azure.account"),
		AccountKey:       c.text("remote.storage.azure.account.key"),
		SASToken:         c.text("remote.storage.azure.sas.token"),
		InstanceMetadata: c.flag("remote.storage.azure.workload.identity.enable"),
	}, {
		Service:          StoreGCS,
		Bucket:           c.text("remote.storage.gcs.bucket"),
		Endpoint:         c.text("remote.storage.gcs.endpoint"),
		Prefix:           c.text("remote.storage.gcs.prefix"),
		CredentialsFile:  c.text("remote.storage.gcs.credentials.file"),
		InstanceMetadata: c.flag("remote.storage.gcs.workload.identity.enable"),
	}} {
		if other.hasServiceSettings() {
			other.mixed = o.hasServiceSettings()
			o = other
		}
	}
	o.Endpoint = strings.TrimSuffix(o.Endpoint, "/")
	o.Prefix = strings.Trim(o.Prefix, "/")
	o.Enabled = c.flag("remote.log.storage.system.enable")
	o.Dir = c.text("remote.storage.dir")
	o.BackupIntervalMs = c.millis("remote.storage.backup.interval.ms")
	return o
}

// hasServiceSettings reports whether any setting of o.Service differs from its default.
func (o ObjectStore) hasServiceSettings() bool {
	if o.AddressingStyle == "auto" {
		o.AddressingStyle = ""
	}
	return o != ObjectStore{Service: o.Service, Enabled: o.Enabled, Dir: o.Dir, BackupIntervalMs: o.BackupIntervalMs}
}

// Named reports whether a directory or a bucket is configured as the store.
func (o ObjectStore) Named() bool { return o.Dir != "" || o.Bucket != "" }

// prefixMaxBytes limits ObjectStore.Prefix, so that the longest object key stays within S3's limit of 1,024
// bytes.
const prefixMaxBytes = 512

// matches reports whether value is empty or matches the pattern.
func matches(pattern, value string) bool {
	return value == "" || regexp.MustCompile(pattern).MatchString(value)
}

// Check reports settings that are malformed or contradict each other.
func (o ObjectStore) Check() error {
	settings := o.Service.Settings()
	bucket := o.Service.bucketSetting()
	switch {
	case o.mixed:
		return errors.New("more than one of remote.storage.s3.*, remote.storage.azure.* and remote.storage.gcs.* is set: keep the settings of one store")
	case o.Dir != "" && o.Bucket != "":
		return fmt.Errorf("remote.storage.dir and %s are both set: remove one", bucket)
	case o.Bucket == "" && o.hasServiceSettings():
		return fmt.Errorf("the settings %s.* need %s", settings, bucket)
	case o.Service != StoreAzure && !matches(`^https?://[^/@?#\s]+$`, o.Endpoint): // the error omits the URL, which may hold a password
		return fmt.Errorf("%s.endpoint must be http://host[:port] or https://host[:port], without a user, a bucket or a path", settings)
	case !matches(`^\w[\w.-]*$`, o.Bucket):
		return &ValueError{Name: bucket, Value: o.Bucket, Why: "Expected only the bucket's name; a path belongs in " + settings + ".prefix"}
	case len(o.Prefix) > prefixMaxBytes:
		return fmt.Errorf("%s.prefix has %d bytes, and the limit is %d", settings, len(o.Prefix), prefixMaxBytes)
	case !matches(`^[\w=-][\w.=-]{0,254}(/[\w=-][\w.=-]{0,254})*$`, o.Prefix):
		return &ValueError{Name: settings + ".prefix", Value: o.Prefix,
			Why: `Expected names separated by single slashes; a name has up to 255 letters, digits and characters of "-_.=", and does not begin with a dot`}
	case o.Service == StoreAzure:
		return o.checkAzure()
	}
	return o.checkS3()
}

func (o ObjectStore) checkS3() error {
	switch {
	case !matches(`^[\w-]+$`, o.Region):
		return &ValueError{Name: "remote.storage.s3.region", Value: o.Region, Why: "Expected a name such as eu-west-1"}
	case !matches(`^(auto|path|virtual)$`, o.AddressingStyle):
		return &ValueError{Name: "remote.storage.s3.addressing.style", Value: o.AddressingStyle, Why: "Expected auto, path or virtual"}
	case !matches(`^[!-~]+$`, o.KMSKeyID):
		return &ValueError{Name: "remote.storage.s3.sse.kms.key.id", Value: o.KMSKeyID, Why: "Expected a key's ID, ARN or alias"}
	case !matches(`^(AES256|aws:kms)$`, o.SSEAlgorithm):
		return &ValueError{Name: "remote.storage.s3.sse.algorithm", Value: o.SSEAlgorithm, Why: "Expected AES256 or aws:kms"}
	case o.SSEAlgorithm == "AES256" && o.KMSKeyID != "":
		return errors.New("remote.storage.s3.sse.algorithm=AES256 does not use remote.storage.s3.sse.kms.key.id: remove one")
	}
	return nil
}

func (o ObjectStore) checkAzure() error {
	switch {
	case o.Account == "" || !matches(`^[a-z0-9]{3,24}$`, o.Account):
		return errors.New("remote.storage.azure.account must be the storage account's name, of 3 to 24 lower-case letters and digits")
	case len(o.Bucket) < 3 || len(o.Bucket) > 63 || !matches(`^[a-z0-9]+(-[a-z0-9]+)*$`, o.Bucket):
		return &ValueError{Name: "remote.storage.azure.container", Value: o.Bucket, Why: "Expected 3 to 63 lower-case letters, digits and single hyphens"}
	case !matches(`^https?://[^/@?#\s]+(/`+o.Account+`)?$`, o.Endpoint): // the error omits the URL, which may hold a signature
		return errors.New("remote.storage.azure.endpoint must be http://host[:port] or https://host[:port], with no path other than the account's name")
	case o.AccountKey != "" && o.SASToken != "", o.InstanceMetadata && o.AccountKey+o.SASToken != "":
		return errors.New("set only one of remote.storage.azure.account.key, .sas.token and .workload.identity.enable")
	case o.InstanceMetadata && strings.HasPrefix(o.Endpoint, "http:"):
		return errors.New("remote.storage.azure.workload.identity.enable needs an https endpoint")
	}
	return nil
}
