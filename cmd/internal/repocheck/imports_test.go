package repocheck

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"seedlog/cmd/internal/testsize"
)

// cloudAdapters matches the packages whose job is to open an object store of a cloud.
var cloudAdapters = words(`seedlog/cmd/internal/adapter/stores seedlog/cmd/internal/adapter/s3store
	seedlog/cmd/internal/adapter/azurestore seedlog/cmd/internal/adapter/gcsstore`)

// cloudUsers matches the packages that run a node with the user's settings, which may name such a store.
var cloudUsers = words(`seedlog/cmd/seedlog seedlog/cmd/seedlogtest seedlog/cmd/internal/server/... seedlog/cmd/internal/recovery/...
	seedlog/cmd/internal/deployment/... seedlog/cmd/internal/dev seedlog/cmd/internal/testkit/devchaos seedlog/cmd/internal/load/bench`)

var (
	cloudSDKs = words(`github.com/aws/... github.com/Azure/... google.golang.org/api/...`)
	// unusedFrameworks come with some packages of the cloud SDKs.
	unusedFrameworks = words(`google.golang.org/grpc/... go.opentelemetry.io/...`)
)

// These libraries are a large part of the time that a build takes.
func TestOnlyPackagesThatNeedACloudLinkIt(t *testing.T) {
	testsize.FullOnly(t)
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		path, banned := fields[0], unusedFrameworks
		if !in(cloudAdapters, path) && !in(cloudUsers, path) {
			banned = slices.Concat(banned, cloudSDKs)
		}
		if i := slices.IndexFunc(fields[1:], func(dependency string) bool { return in(banned, dependency) }); i >= 0 {
			t.Errorf("%s links %s; instead: pass it an objstore.Store, or import a smaller package of the SDK", path, fields[1+i])
		}
	}
}

func TestTheTagNocloudLeavesTheSDKsOut(t *testing.T) {
	out, err := exec.Command("go", "list", "-tags", "nocloud", "-deps", "./cmd/seedlog", "./cmd/seedlogtest").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range strings.Fields(string(out)) {
		if in(cloudSDKs, path) {
			t.Fatalf("a build with the tag nocloud links %s; instead: use it only through cloud.go in package stores", path)
		}
	}
}

func TestTheNoticesCoverEachLinkedModule(t *testing.T) {
	text, err := os.ReadFile("THIRD_PARTY_NOTICES")
	if err != nil {
		t.Fatal(err)
	}
	notices := string(text)

	for _, system := range []string{"linux", "darwin", "windows"} {
		list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\n{{end}}{{end}}", "./cmd/seedlog")
		list.Env = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
		list.Stderr = t.Output()
		out, err := list.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("listing the modules for %s: %v", system, err)
		}

		for _, line := range slices.Compact(slices.Sorted(strings.Lines(string(out)))) {
			module, _, _ := strings.Cut(line, " ")
			if !strings.Contains(notices, "  "+line) || !strings.Contains(notices, "\n"+module+"/") {
				t.Errorf("THIRD_PARTY_NOTICES lacks %s: run .ci/notices", strings.TrimSpace(line))
			}
		}
	}
}
