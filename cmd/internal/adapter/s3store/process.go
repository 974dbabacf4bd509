package s3store

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// processProvider returns the provider for a profile whose credentials come from a credential_process, either
// directly or through roles. The SDK's default chain is not used for such a profile, because it needs a shell,
// which the container image lacks, and because its timeout does not end a command that has child processes.
func processProvider(cfg aws.Config, profile *config.SharedConfig) aws.CredentialsProvider {
	cfg.Credentials = credentialProcess(profile.CredentialProcess)
	if profile.Source != nil {
		cfg.Credentials = processProvider(cfg, profile.Source)
	}
	if profile.RoleARN == "" {
		return cfg.Credentials
	}
	return stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), profile.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = profile.RoleSessionName
		o.Duration = aws.ToDuration(profile.RoleDurationSeconds)
		if profile.ExternalID != "" {
			o.ExternalID = &profile.ExternalID
		}
	})
}

// credentialProcess is the command line of a credential_process.
type credentialProcess string

// Retrieve implements aws.CredentialsProvider.
func (p credentialProcess) Retrieve(ctx context.Context) (aws.Credentials, error) {
	value, err := processcreds.NewProviderCommand(p).Retrieve(ctx)
	if err != nil && strings.Contains(err.Error(), "parse failed") { // replace the SDK's error, because it quotes the command's output, which may hold a secret
		err = errors.New("the output of credential_process is not the JSON that AWS specifies")
	}
	return value, err
}
