package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestWebConsoleUsesTheCommandConfig(t *testing.T) {
	t.Parallel()
	n := startSecured(t)
	expectError(t, 2, []string{"ui", "--listen", "127.0.0.1:0", "-b", n.Addr, "--token-file", n.file("token", "short")}, "at least 16")
	for password, want := range map[string]string{"s3cret,1": "Healthy", "s3cret,2": "SASL_AUTHENTICATION_FAILED"} {
		var out syncedText
		cmd := seedlogCommand(t.Context(), t, "ui", "--listen", "127.0.0.1:0", "--command-config", n.login("admin", password))
		cmd.Stdout = &out
		console := launch(t, cmd)
		eventually(t, "the console prints its address", func() bool { return strings.HasSuffix(out.String(), "\n") })
		resp, err := http.Get(strings.TrimSpace(strings.TrimPrefix(out.String(), "console:")))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), want) || strings.Contains(string(body), "s3cret") {
			t.Errorf("want %q and no password, got %v: %s", want, err, body)
		}
		if err := console.Terminate(waitTimeout); err != nil {
			t.Error(err)
		}
	}
}
