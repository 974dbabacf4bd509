package azurestore

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"seedlog/cmd/internal/adapter/httpstore"
)

var errNoCredentials = errors.New("no Azure credentials: set remote.storage.azure.account.key, .sas.token or .workload.identity.enable, " +
	"or AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN")

// connect returns a client with the credentials that cfg selects. Without any, each request fails. New does not,
// because controllers have the same settings and need no credentials.
func (s *Service) connect(cfg Config, options azcore.ClientOptions) (*container.Client, error) {
	if cfg.AccountKey+cfg.SASToken == "" && !cfg.WorkloadIdentity {
		cfg.AccountKey = os.Getenv("AZURE_STORAGE_KEY")
		cfg.SASToken = os.Getenv("AZURE_STORAGE_SAS_TOKEN")
	}
	o := &container.ClientOptions{ClientOptions: options}
	switch {
	case cfg.AccountKey != "" && cfg.SASToken != "":
		return nil, errors.New("AZURE_STORAGE_KEY and AZURE_STORAGE_SAS_TOKEN are both set: remove one")
	case cfg.AccountKey != "":
		key, err := container.NewSharedKeyCredential(cfg.Account, cfg.AccountKey)
		if err != nil {
			return nil, errors.New("the account key is not in base64")
		}
		return container.NewClientWithSharedKeyCredential(s.url, key, o)
	case cfg.SASToken != "":
		query, err := url.ParseQuery(strings.TrimPrefix(strings.TrimSpace(cfg.SASToken), "?"))
		if err != nil || !query.Has("sig") || !query.Has("sv") {
			return nil, errors.New("the SAS token must be the query of a URL, with the parameters sv and sig")
		}
		return container.NewClientWithNoCredential(s.url+"?"+query.Encode(), o)
	case cfg.WorkloadIdentity:
		s.tokens.Lookup = func(ctx context.Context) (azcore.AccessToken, time.Time, error) {
			token, err := workloadToken(ctx, options)
			return token, token.ExpiresOn, err
		}
	default:
		o.InsecureAllowCredentialWithHTTP = true // there is no token to send
		s.tokens.Lookup = func(context.Context) (azcore.AccessToken, time.Time, error) {
			return azcore.AccessToken{}, time.Time{}, errNoCredentials
		}
	}
	return container.NewClient(s.url, s.tokens, o)
}

// tokenCache implements azcore.TokenCredential.
type tokenCache struct {
	httpstore.Credentials[azcore.AccessToken]
}

func (c *tokenCache) GetToken(ctx context.Context, _ policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return c.Get(ctx)
}

// workloadToken returns a token of the pod's federated identity, or if there is none, of the machine's managed
// identity. A federated identity that fails is not replaced with the machine's.
func workloadToken(ctx context.Context, options azcore.ClientOptions) (token azcore.AccessToken, err error) {
	var source azcore.TokenCredential
	if os.Getenv("AZURE_FEDERATED_TOKEN_FILE") != "" {
		o := &azidentity.WorkloadIdentityCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true}
		source, err = azidentity.NewWorkloadIdentityCredential(o)
	} else {
		o := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: options}
		if id := os.Getenv("AZURE_CLIENT_ID"); id != "" {
			o.ID = azidentity.ClientID(id)
		}
		source, err = azidentity.NewManagedIdentityCredential(o)
	}
	if err == nil {
		token, err = source.GetToken(ctx, policy.TokenRequestOptions{Scopes: []string{"https://storage.azure.com/.default"}})
	}
	if err != nil {
		return token, fmt.Errorf("workload identity: %.600s", strings.Join(strings.Fields(err.Error()), " "))
	}
	return token, nil
}
