package kubernetes

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"sync"
	"testing"
)

// fakeAPI stores objects by name. testdata/e2e/kubernetes runs the commands against a real API server.
type fakeAPI struct {
	sync.Mutex
	objects map[string]object
	broken  bool // every response is a 404 that does not come from Kubernetes
}

func (f *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.Lock()
	defer f.Unlock()
	status, o := f.respond(r)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(o)
}

func (f *fakeAPI) respond(r *http.Request) (int, object) {
	name := path.Base(r.URL.Path)
	stored, exists := f.objects[name]
	var patch object
	switch {
	case f.broken:
		return http.StatusNotFound, object{}
	case r.Method == http.MethodGet && !exists:
		return http.StatusNotFound, object{Reason: "NotFound"}
	case r.Method == http.MethodPatch && json.NewDecoder(r.Body).Decode(&patch) != nil:
		return http.StatusBadRequest, object{}
	case !exists:
		stored = object{Metadata: patch.Metadata, Data: map[string]string{}}
	}
	for key, value := range patch.Metadata.Labels {
		if old, set := stored.Metadata.Labels[key]; set && old != value && !r.URL.Query().Has("force") {
			return http.StatusConflict, object{}
		}
	}
	for key, value := range patch.Data {
		if old, set := stored.Data[key]; set && old != value && !r.URL.Query().Has("force") {
			return http.StatusConflict, object{}
		}
		stored.Data[key] = value
	}
	f.objects[name] = stored
	return http.StatusOK, stored
}

func startAPI(t *testing.T) (*fakeAPI, *apiClient) {
	f := &fakeAPI{objects: map[string]object{}}
	s := httptest.NewServer(f)
	t.Cleanup(s.Close)
	return f, &apiClient{http: s.Client(), url: s.URL, namespace: "test", tokenFile: os.DevNull}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCreatedObjectsGetLabelsThatMayChangeLater(t *testing.T) {
	fake, api := startAPI(t)
	identity := ref{"ConfigMap", "identity"}
	api.generated.Labels = map[string]string{"team": "a"}
	must(t, api.set(t.Context(), identity, emptyPrefix+"s-1", "true"))
	_, err := api.generatePassword(t.Context(), "login")
	must(t, err)
	for _, name := range []string{"identity", "login"} {
		if got := fake.objects[name].Metadata; got.Name != name || got.Labels["team"] != "a" {
			t.Errorf("%s has %+v", name, got)
		}
	}
	api.generated.Labels = map[string]string{"team": "b"}
	if id, err := api.setOnce(t.Context(), identity, clusterIDKey, "id"); id != "id" || err != nil {
		t.Errorf("after a label has changed: %q, %v", id, err)
	}
}

func TestConcurrentPodsGetTheSamePassword(t *testing.T) {
	_, api := startAPI(t)
	var pods sync.WaitGroup
	passwords, errs := make([][]byte, 16), make([]error, 16)
	for i := range passwords {
		pods.Go(func() { passwords[i], errs[i] = api.generatePassword(t.Context(), "nodes") })
	}
	pods.Wait()
	for i, password := range passwords {
		if errs[i] != nil || len(password) < 20 || string(password) != string(passwords[0]) {
			t.Errorf("pod %d has %q, pod 0 has %q: %v", i, password, passwords[0], errs[i])
		}
	}
}
