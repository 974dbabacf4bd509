package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/logging"
	"gopkg.in/ini.v1"
)

var errNoCredentials = errors.New("no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, provide a credentials " +
	"file or a web identity, or set remote.storage.s3.instance.metadata.enable")

// identity finds a store's credentials with the AWS SDK's default chain. On its own, the SDK skips a source
// that is incomplete or unreadable, and signs requests with the next source's credentials, which may belong to
// another principal. This type reports such a source as an error instead.
type identity struct {
	profile, region  string
	instanceMetadata bool
}

// Retrieve implements aws.CredentialsProvider. Each call reads the shared files again.
func (id identity) Retrieve(ctx context.Context) (aws.Credentials, error) {
	env, err := config.NewEnvConfig()
	switch {
	case err != nil:
	case id.profile == "" && env.Credentials.HasKeys():
		return env.Credentials, nil // skip the SDK, which would fail on invalid shared config files although these keys do not need them
	case id.profile == "" && os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_SECRET_ACCESS_KEY") != "":
		err = errors.New("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: the key ID or the secret key is missing")
	case id.profile != "" || env.WebIdentityTokenFilePath == "":
		err = id.files(env).check()
	}
	if err != nil {
		return aws.Credentials{}, err
	}
	provider, err := id.provider(ctx, env)
	if err != nil {
		return aws.Credentials{}, err
	}
	return provider.Retrieve(ctx)
}

// lookup is Retrieve for httpstore.Credentials.
func (id identity) lookup(ctx context.Context) (value aws.Credentials, expires time.Time, err error) {
	value, err = id.Retrieve(ctx)
	if err == nil && !value.HasKeys() {
		err = errors.New("the AWS credentials are incomplete")
	}
	if value.CanExpire {
		expires = value.Expires
	}
	return value, expires, err
}

// provider returns the source of credentials that the SDK selects, unless the settings rule that source out.
func (id identity) provider(ctx context.Context, env config.EnvConfig) (aws.CredentialsProvider, error) {
	files := id.files(env)
	client := credentialClient()
	cfg, err := config.LoadDefaultConfig(ctx, func(o *config.LoadOptions) error {
		o.SharedConfigProfile = id.profile
		o.DefaultRegion = id.region
		o.SharedConfigFiles = []string{files.config}
		o.SharedCredentialsFiles = []string{files.credentials}
		o.HTTPClient = client
		o.Logger = logging.Nop{}
		o.EndpointCredentialOptions = func(o *endpointcreds.Options) { o.HTTPClient = client }
		// The SDK need not renew before expiry, because httpstore.Credentials does.
		o.CredentialsCacheOptions = func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 0 }
		if !id.instanceMetadata {
			o.EC2IMDSClientEnableState = imds.ClientDisabled
		}
		return nil
	}, config.WithDefaultsMode(aws.DefaultsModeLegacy)) // pin the defaults mode, because the mode "auto" would query EC2 instance metadata
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	var sources []aws.CredentialSource
	if p, ok := cfg.Credentials.(aws.CredentialProviderSource); ok {
		sources = p.ProviderSources()
	}
	fromHost := len(sources) == 1 && (sources[0] == aws.CredentialSourceIMDS || sources[0] == aws.CredentialSourceHTTP)
	switch {
	case fromHost && cmp.Or(id.profile, env.SharedConfigProfile) != "":
		return nil, fmt.Errorf("the AWS profile %q has no credentials", files.profile)
	case slices.Contains(sources, aws.CredentialSourceIMDS) && !id.instanceMetadata:
		return nil, errNoCredentials
	case slices.Contains(sources, aws.CredentialSourceProcess):
		profile, err := files.load(ctx)
		return processProvider(cfg, &profile), err
	}
	return cfg.Credentials, nil
}

// sharedFiles holds the paths of AWS's two shared files, and the name of the selected profile.
type sharedFiles struct{ config, credentials, profile string }

func (id identity) files(env config.EnvConfig) sharedFiles {
	f := sharedFiles{env.SharedConfigFile, env.SharedCredentialsFile, cmp.Or(id.profile, env.SharedConfigProfile, "default")}
	if _, err := os.UserHomeDir(); err == nil {
		f.config = cmp.Or(f.config, config.DefaultSharedConfigFilename())
		f.credentials = cmp.Or(f.credentials, config.DefaultSharedCredentialsFilename())
	}
	return f
}

func (f sharedFiles) load(ctx context.Context) (config.SharedConfig, error) {
	return config.LoadSharedConfigProfile(ctx, f.profile, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{f.config}
		o.CredentialsFiles = []string{f.credentials}
	})
}

// check reports the mistakes that the SDK ignores: an unreadable file, a malformed line, and half a key pair.
func (f sharedFiles) check() error {
	for _, path := range []string{f.config, f.credentials} {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("AWS shared files: %w", err)
		}
		file, err := ini.Load(text)
		if err != nil { // do not return the parser's error: it quotes the line, which may hold a secret
			return fmt.Errorf("AWS shared files: a line of %s is neither [section] nor name=value", path)
		}
		for _, name := range []string{f.profile, "profile " + f.profile} {
			if keys := file.Section(name).KeysHash(); (keys["aws_access_key_id"] == "") != (keys["aws_secret_access_key"] == "") {
				return fmt.Errorf("AWS shared files: profile %q in %s: the key ID or the secret key is missing", f.profile, path)
			}
		}
	}
	return nil
}
