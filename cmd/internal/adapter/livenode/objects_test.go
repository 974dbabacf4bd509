package livenode

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/node/config"
)

func TestSettingsOfTheObjectStore(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                       "<nil>",
		"dir=/data-tiered":                       "<nil>",
		"dir=/data/tiered":                       "outside the log directory",
		"dir=/t s3.bucket=logs":                  "both set",
		"dir=/t s3.prefix=a":                     "need remote.storage.s3.bucket",
		"s3.bucket=s3://logs/a":                  "only the bucket's name",
		"dir=/t s3.sse.kms.key.id=k":             "need remote.storage.s3.bucket",
		"dir=/t s3.profile=p":                    "need remote.storage.s3.bucket",
		"s3.bucket=logs s3.addressing.style=dns": "auto, path or virtual",
		"s3.bucket=logs s3.addressing.style=virtual s3.endpoint=http://127.0.0.1": "not an IP address",
		"s3.bucket=a": "shorter than 3",
		"s3.bucket=logs s3.prefix=/a/b=1/ s3.region=eu-west-1":  "<nil>",
		"s3.bucket=logs s3.prefix=a/../b":                       "single slashes",
		"s3.bucket=logs s3.endpoint=http://127.0.0.1:1/":        "<nil>",
		"s3.bucket=logs s3.endpoint=127.0.0.1:1":                "http://host",
		"s3.bucket=logs s3.endpoint=http://127.0.0.1:x":         "invalid port",
		"s3.bucket=logs s3.endpoint=http://127.0.0.1/logs":      "without a user, a bucket",
		"s3.bucket=logs s3.endpoint=http://a:hunter2@127.0.0.1": "without a user",
	} {
		props := map[string]string{"log.dirs": "/data"}
		for _, setting := range strings.Fields(settings) {
			name, value, _ := strings.Cut(setting, "=")
			props["remote.storage."+name] = value
		}
		cfg, unknown, err := config.Parse(props)
		if err != nil || len(unknown) > 0 {
			t.Fatal(err, unknown)
		}
		if got := fmt.Sprint(CheckObjectStore(cfg)); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %s, want %s", settings, got, want)
		}
	}
}
