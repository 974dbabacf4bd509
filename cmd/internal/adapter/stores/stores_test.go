//go:build !nocloud

package stores

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/node/config"
)

func TestSettingsOfTheObjectStore(t *testing.T) {
	const azure = "azure.account=test azure.container=logs "
	for settings, want := range map[string]string{
		"":                                       "<nil>",
		"dir=/data-tiered":                       "<nil>",
		"dir=/data/tiered":                       "outside the log directory",
		"dir=/t s3.bucket=logs":                  "both set",
		"s3.bucket=logs--usw2-az1--x-s3":         "is a directory bucket",
		"dir=/t s3.prefix=a":                     "need remote.storage.s3.bucket",
		"s3.bucket=s3://logs/a":                  "only the bucket's name",
		"dir=/t s3.sse.kms.key.id=k":             "need remote.storage.s3.bucket",
		"dir=/t s3.profile=p":                    "need remote.storage.s3.bucket",
		"s3.bucket=logs s3.addressing.style=dns": "auto, path or virtual",
		"s3.bucket=logs s3.addressing.style=virtual s3.endpoint=http://127.0.0.1":       "not an IP address",
		"s3.bucket=logs s3.sse.algorithm=aes":                                           "AES256 or aws:kms",
		"s3.bucket=logs s3.sse.algorithm=AES256 s3.sse.kms.key.id=k":                    "remove one",
		"s3.bucket=logs gcs.prefix=a":                                                   "more than one",
		"azure.container=logs gcs.bucket=logs":                                          "more than one",
		"dir=/t gcs.bucket=logs":                                                        "both set",
		"gcs.workload.identity.enable=true":                                             "need remote.storage.gcs.bucket",
		"gcs.bucket=logs gcs.prefix=a":                                                  "<nil>",
		"gcs.bucket=logs gcs.endpoint=http://127.0.0.1:1 gcs.credentials.file=f":        "need an https endpoint",
		"azure.container=logs":                                                          "account's name",
		azure + "azure.prefix=a":                                                        "<nil>",
		azure + "azure.endpoint=http://127.0.0.1:1/test/":                               "<nil>",
		azure + "azure.endpoint=https://127.0.0.1/?sig=hunter2":                         "no path",
		azure + "azure.account.key=hunter2!":                                            "base64",
		azure + "azure.sas.token=hunter2":                                               "sv and sig",
		azure + "azure.sas.token=hunter2 azure.workload.identity.enable=true":           "only one",
		azure + "azure.endpoint=http://127.0.0.1:1 azure.workload.identity.enable=true": "https",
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
		if got := fmt.Sprint(Check(cfg)); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %s, want %s", settings, got, want)
		}
	}
}

func TestASourceInTheNewClustersStoreIsRecognized(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:9000")
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "")
	gcs, azure := config.ObjectStore{Service: config.StoreGCS}, config.ObjectStore{Service: config.StoreAzure, Account: "one"}
	for pair, separate := range map[[2]config.ObjectStore]bool{
		{{}, {Endpoint: "http://localhost:9000"}}:    false,
		{{}, {Endpoint: "https://s3.amazonaws.com"}}: true,
		{{}, gcs}: true,
		{gcs, {Endpoint: "https://storage.googleapis.com"}}:                                                      false,
		{azure, {Service: config.StoreAzure, Account: "two"}}:                                                    true,
		{azure, {Service: config.StoreAzure, Account: "one", Endpoint: "https://one.blob.core.windows.net:443"}}: false,
	} {
		pair[0].Bucket, pair[1].Bucket = "logs", "logs"
		if err := CheckSeparate(pair[0], pair[1]); (err == nil) != separate {
			t.Errorf("%+v: %v", pair, err)
		}
	}
}
