package registry_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/rest"
	"seedlog/cmd/internal/registry/store"
	"seedlog/cmd/seedlogtest"
)

func newClient(t *testing.T, cluster *seedlogtest.Cluster, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial), kgo.MetadataMinAge(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// instance is a registry without a listener, so that it also runs in virtual time.
type instance struct {
	ctx   context.Context
	store *store.Store
	api   *rest.API
	kill  func()
}

func startInstance(t *testing.T, cluster *seedlogtest.Cluster) *instance {
	client := newClient(t, cluster, kgo.ClientID("registry"))
	ctx, cancel := context.WithCancel(context.Background())
	s := store.New(client, store.DefaultTopic, slog.New(slog.NewTextHandler(t.Output(), nil)))
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	kill := func() {
		cancel()
		running.Wait()
		client.Close()
	}
	t.Cleanup(kill)
	return &instance{ctx, s, rest.New(s, nil), kill}
}

// call sends a request such as "GET /subjects".
func (i *instance) call(request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	response := httptest.NewRecorder()
	i.api.ServeHTTP(response, httptest.NewRequestWithContext(i.ctx, method, path, strings.NewReader(body)))
	return response
}

// expect checks the status of a response, and that its body contains a text.
func (i *instance) expect(t *testing.T, request, body string, status int, want string) {
	t.Helper()
	if response := i.call(request, body); response.Code != status || !strings.Contains(response.Body.String(), want) {
		t.Errorf("%s %.300s: got %d %.1000s, want %d and %s", request, body, response.Code, response.Body, status, want)
	}
}
