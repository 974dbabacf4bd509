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
	// At most one of Dir and Bucket is set.
	Dir, Bucket string
	// Endpoint is empty, or an http or https URL without a path.
	Endpoint, Region string
	// Prefix has no slash at either end.
	Prefix           string
	InstanceMetadata bool
	BackupIntervalMs int64
	// Profile names a profile in AWS's shared files, and KMSKeyID is the key for SSE-KMS. Both may be empty.
	Profile, KMSKeyID string
	// AddressingStyle is "auto", "path" or "virtual". Empty means "auto".
	AddressingStyle string
}

func objectStoreDefs() []*Def {
	return []*Def{
		def("remote.storage.backup.interval.ms", Long, "60000", "How often changed topics, ACLs, group offsets and, if enabled, records are backed up, in milliseconds.").atLeast(100).dynamic(ClusterWide),
		def("remote.storage.dir", String, "", "A directory that takes the place of a bucket. All brokers must run on its machine."),
		def("remote.storage.s3.addressing.style", String, "auto", "Where requests name the bucket: path, virtual (in the host name), or auto to choose by the endpoint."),
		def("remote.storage.s3.bucket", String, "", "The S3 bucket of tiered storage."),
		def("remote.storage.s3.endpoint", String, "", "The URL of an S3-compatible server. Empty means Amazon S3."),
		def("remote.storage.s3.instance.metadata.enable", Boolean, "false", "Whether credentials may come from the EC2 instance metadata service."),
		def("remote.storage.s3.prefix", String, "", "The prefix of all keys. Each cluster needs its own."),
		def("remote.storage.s3.profile", String, "", "The AWS profile that provides the credentials. It takes precedence over credentials in the environment."),
		def("remote.storage.s3.region", String, "", "The bucket's region. Empty means AWS_REGION, or else us-east-1."),
		def("remote.storage.s3.sse.kms.key.id", String, "", "The ID, ARN or alias of the KMS key that encrypts new objects. Empty means the bucket's default encryption."),
	}
}

// ObjectStore returns the settings of the object store without validating them. [ObjectStore.Check] validates
// them.
func (c *Config) ObjectStore() ObjectStore {
	return ObjectStore{
		Enabled:          c.flag("remote.log.storage.system.enable"),
		Dir:              c.text("remote.storage.dir"),
		Bucket:           c.text("remote.storage.s3.bucket"),
		Endpoint:         strings.TrimSuffix(c.text("remote.storage.s3.endpoint"), "/"),
		Region:           c.text("remote.storage.s3.region"),
		Prefix:           strings.Trim(c.text("remote.storage.s3.prefix"), "/"),
		Profile:          c.text("remote.storage.s3.profile"),
		KMSKeyID:         c.text("remote.storage.s3.sse.kms.key.id"),
		AddressingStyle:  c.text("remote.storage.s3.addressing.style"),
		InstanceMetadata: c.flag("remote.storage.s3.instance.metadata.enable"),
		BackupIntervalMs: c.millis("remote.storage.backup.interval.ms"),
	}
}

// Named reports whether a directory or a bucket is configured as the store.
func (o ObjectStore) Named() bool { return o.Dir != "" || o.Bucket != "" }

// prefixMaxBytes limits ObjectStore.Prefix, so that the longest object key stays within S3's limit of 1,024
// bytes.
const prefixMaxBytes = 512

// Check reports settings that are malformed or contradict each other.
func (o ObjectStore) Check() error {
	matches := func(pattern, value string) bool { return value == "" || regexp.MustCompile(pattern).MatchString(value) }
	switch {
	case o.Dir != "" && o.Bucket != "":
		return errors.New("remote.storage.dir and remote.storage.s3.bucket are both set: remove one")
	case o.Bucket == "" && (o.Endpoint+o.Region+o.Prefix+o.Profile+o.KMSKeyID != "" || o.InstanceMetadata || !matches(`^auto$`, o.AddressingStyle)):
		return errors.New("the settings remote.storage.s3.* need remote.storage.s3.bucket")
	case !matches(`^https?://[^/@?#\s]+$`, o.Endpoint): // the error omits the URL, which may hold a password
		return errors.New("remote.storage.s3.endpoint must be http://host[:port] or https://host[:port], without a user, a bucket or a path")
	case !matches(`^[\w.-]+$`, o.Bucket):
		return &ValueError{Name: "remote.storage.s3.bucket", Value: o.Bucket, Why: "Expected only the bucket's name; a path belongs in remote.storage.s3.prefix"}
	case !matches(`^[\w-]+$`, o.Region):
		return &ValueError{Name: "remote.storage.s3.region", Value: o.Region, Why: "Expected a name such as eu-west-1"}
	case !matches(`^(auto|path|virtual)$`, o.AddressingStyle):
		return &ValueError{Name: "remote.storage.s3.addressing.style", Value: o.AddressingStyle, Why: "Expected auto, path or virtual"}
	case !matches(`^[!-~]+$`, o.KMSKeyID):
		return &ValueError{Name: "remote.storage.s3.sse.kms.key.id", Value: o.KMSKeyID, Why: "Expected a key's ID, ARN or alias"}
	case len(o.Prefix) > prefixMaxBytes:
		return fmt.Errorf("remote.storage.s3.prefix has %d bytes, and the limit is %d", len(o.Prefix), prefixMaxBytes)
	case !matches(`^[\w=-][\w.=-]{0,254}(/[\w=-][\w.=-]{0,254})*$`, o.Prefix):
		return &ValueError{Name: "remote.storage.s3.prefix", Value: o.Prefix,
			Why: `Expected names separated by single slashes; a name has up to 255 letters, digits and characters of "-_.=", and does not begin with a dot`}
	}
	return nil
}
