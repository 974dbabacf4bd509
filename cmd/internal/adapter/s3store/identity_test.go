package s3store

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"seedlog/cmd/internal/adapter/httpstore"
)

// file writes an executable file and returns its path.
func file(tb testing.TB, text string) string {
	path := filepath.Join(tb.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		tb.Fatal(err)
	}
	return path
}

// issueCredentials imitates STS and a container's credential service. The key ID of a role's credentials is
// "CALLER+ROLE", followed by any external ID.
func issueCredentials(w http.ResponseWriter, r *http.Request) {
	const expiry = "2100-01-01T00:00:00Z"
	_, caller, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	caller, _, _ = strings.Cut(caller, "/")
	switch {
	case r.URL.Path == "/container":
		fmt.Fprintf(w, `{"AccessKeyId": "container", "SecretAccessKey": "s", "Expiration": %q}`, expiry)
	case r.FormValue("RoleArn") == "forbidden":
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
	default:
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s+%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			r.FormValue("Action"), caller+r.FormValue("WebIdentityToken"), r.FormValue("RoleArn")+r.FormValue("ExternalId"), expiry)
	}
}

func keyPair(id string) string { return "aws_access_key_id=" + id + "\naws_secret_access_key=s\n" }

func TestCredentialSources(t *testing.T) {
	server := serve(t, issueCredentials)
	metadata := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("instance metadata was queried") })
	process := "credential_process=" + file(t, "#!/bin/sh\n"+`echo "{\"Version\": 1, \"AccessKeyId\": \"process$1\", \"SecretAccessKey\": \"hunter2\"}$2"`)
	const keys, optIn = "AWS_ACCESS_KEY_ID env AWS_SECRET_ACCESS_KEY s", "remote.storage.s3.instance.metadata.enable"
	container := "AWS_CONTAINER_CREDENTIALS_FULL_URI " + server + "/container"
	// The field config holds the lines of the default profile.
	for name, c := range map[string]struct{ env, config, profile, want, wantErr string }{
		"nothing":                   {wantErr: optIn},
		"environment":               {env: keys + " AWS_PROFILE misspelt", config: keyPair("default"), want: "env"},
		"half of the environment":   {env: "AWS_ACCESS_KEY_ID env", config: keyPair("default"), wantErr: "secret key is missing"},
		"default profile":           {env: container, config: keyPair("default"), want: "default"},
		"AWS_PROFILE":               {env: "AWS_PROFILE named", config: keyPair("default"), want: "named"},
		"misspelt AWS_PROFILE":      {env: "AWS_PROFILE misspelt", config: keyPair("default"), wantErr: "misspelt"},
		"setting":                   {env: keys + " AWS_PROFILE default", profile: "named", want: "named"},
		"misspelt setting":          {env: keys, profile: "misspelt", wantErr: "misspelt"},
		"empty profile":             {env: container, profile: "default", wantErr: "has no credentials"},
		"half of a profile":         {env: container, config: "aws_secret_access_key=hunter2", wantErr: "secret key is missing"},
		"malformed line":            {env: container, config: "aws_secret_access_key hunter2", wantErr: "name=value"},
		"unreadable file":           {env: container + " AWS_CONFIG_FILE " + t.TempDir(), wantErr: "shared files"},
		"web identity":              {env: "AWS_ROLE_ARN r AWS_WEB_IDENTITY_TOKEN_FILE " + file(t, "token"), want: "token+r"},
		"container":                 {env: container, want: "container"},
		"process":                   {env: "PATH /nowhere", config: process, want: "process"},
		"process with arguments":    {config: process + ` " a b"`, want: "process a b"},
		"process with bad output":   {config: process + " a garbage", wantErr: "not the JSON"},
		"missing process":           {env: container, config: process + "x", wantErr: "credential_process"},
		"role":                      {env: container, config: "role_arn=r\nsource_profile=named", want: "named+r"},
		"role beside keys":          {config: keyPair("own") + "role_arn=r\nsource_profile=default", want: "own+r"},
		"forbidden role":            {env: container, config: "role_arn=forbidden\nsource_profile=named", wantErr: "AccessDenied"},
		"role from a process":       {config: "role_arn=r\nexternal_id=x\nsource_profile=p\n[profile p]\n" + process, want: "process+rx"},
		"role from the environment": {env: keys, profile: "default", config: "role_arn=r\ncredential_source=Environment", want: "env+r"},
		"role from the container":   {env: container, profile: "default", config: "role_arn=r\ncredential_source=EcsContainer", want: "container+r"},
		"role from the instance":    {config: "role_arn=r\ncredential_source=Ec2InstanceMetadata", wantErr: optIn},
		"role without a source":     {config: "role_arn=r", wantErr: optIn},
	} {
		t.Run(name, func(t *testing.T) {
			setEnvironment(t, append([]string{
				"AWS_ENDPOINT_URL_STS", server, "AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata,
				"AWS_CONFIG_FILE", file(t, "[default]\n"+c.config+"\n"), "AWS_SHARED_CREDENTIALS_FILE", file(t, "[named]\n"+keyPair("named")),
			}, strings.Fields(c.env)...)...)
			value, err := openWith(t, Config{Endpoint: server, Profile: c.profile}).service.credentials.Get(t.Context())
			if text := fmt.Sprint(err); value.AccessKeyID != c.want || !strings.Contains(text, c.wantErr) || strings.Contains(text, "hunter2") {
				t.Errorf("key %q, error %v", value.AccessKeyID, err)
			}
		})
	}
}

func TestTheEnvironmentCanForbidInstanceMetadataThatTheSettingAllows(t *testing.T) {
	metadata := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("instance metadata was queried") })
	setEnvironment(t, "HOME", "", "AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata)
	if _, err := (identity{instanceMetadata: true}).Retrieve(t.Context()); !strings.Contains(fmt.Sprint(err), "AWS_EC2_METADATA_DISABLED") {
		t.Error(err)
	}
}

func TestAHungCredentialProcessIsKilledWithItsChildren(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	setEnvironment(t, "AWS_CONFIG_FILE", file(t, "[default]\ncredential_process="+file(t, "#!/bin/sh\n(sleep 60; echo survived) >"+pipe+" &\nwait\n")))
	var lookupErr error
	c := &httpstore.Credentials[aws.Credentials]{Lookup: func(ctx context.Context) (value aws.Credentials, expires time.Time, err error) {
		value, expires, lookupErr = identity{}.lookup(ctx)
		return value, expires, lookupErr
	}}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Get(canceled); !strings.Contains(fmt.Sprint(err), "has not responded") {
		t.Fatal(err)
	}
	child, err := os.Open(pipe) // opening a FIFO blocks until it has a writer, so this waits for the script's child process to start
	if err != nil {
		t.Fatal(err)
	}
	defer child.Close()
	c.Stop()
	if out, _ := io.ReadAll(child); len(out) > 0 || !strings.Contains(fmt.Sprint(lookupErr), "timed out") {
		t.Errorf("the child wrote %q, and the error is %v", out, lookupErr)
	}
}
