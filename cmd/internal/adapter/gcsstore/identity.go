package gcsstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"seedlog/cmd/internal/adapter/httpstore"
)

const (
	scope = "https://www.googleapis.com/auth/devstorage.read_write"
	optIn = "remote.storage.gcs.workload.identity.enable"
)

// identity finds a store's access tokens. It avoids Google's default chain, which asks the metadata server unbidden.
type identity struct {
	file     string
	workload bool
	client   *httpstore.Client
}

// lookup returns a new token. Each call reads the credentials file again.
func (id identity) lookup(ctx context.Context) (string, time.Time, error) {
	client := &http.Client{Transport: boundTransport{ctx, id.client}}
	token := &oauth2.Token{}
	err := errors.New("no Google credentials: set remote.storage.gcs.credentials.file, GOOGLE_APPLICATION_CREDENTIALS or " + optIn)
	if path := cmp.Or(id.file, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")); path != "" {
		token, err = id.fromFile(context.WithValue(ctx, oauth2.HTTPClient, client), path)
	} else if id.workload {
		token, err = fromMetadata(ctx, client)
	}
	if err != nil {
		return "", time.Time{}, err
	}
	return token.AccessToken, token.Expiry, nil
}

func (id identity) fromFile(ctx context.Context, path string) (*oauth2.Token, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal(text, &file) != nil {
		return nil, fmt.Errorf("%s is not a JSON file with Google credentials", path)
	}
	if file.Type != google.ServiceAccount && file.Type != google.AuthorizedUser && !id.workload { // the other types may name a metadata address
		return nil, fmt.Errorf("%s has credentials of the type %.50q, which need %s", path, file.Type, optIn)
	}
	credentials, err := google.CredentialsFromJSONWithType(ctx, text, file.Type, scope)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return credentials.TokenSource.Token()
}

func fromMetadata(ctx context.Context, client *http.Client) (*oauth2.Token, error) {
	text, err := metadata.NewClient(client).GetWithContext(ctx, "instance/service-accounts/default/token")
	if err != nil {
		return nil, fmt.Errorf("workload identity: %w", err)
	}
	var token oauth2.Token
	if json.Unmarshal([]byte(text), &token) != nil || token.AccessToken == "" {
		return nil, errors.New("workload identity: the metadata server sent no token")
	}
	token.Expiry = time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)
	return &token, nil
}

// boundTransport sends requests under a context, which package oauth2 does not pass on for all credentials.
type boundTransport struct {
	ctx    context.Context
	client *httpstore.Client
}

func (b boundTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return b.client.Do(req.WithContext(b.ctx))
}
