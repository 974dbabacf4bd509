//go:build nocloud

package stores

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/node/config"
)

func TestABucketIsRefusedWithoutItsSDK(t *testing.T) {
	for service, props := range map[string]map[string]string{
		"s3":    {"remote.storage.s3.bucket": "logs"},
		"gcs":   {"remote.storage.gcs.bucket": "logs"},
		"azure": {"remote.storage.azure.container": "logs", "remote.storage.azure.account": "test"},
	} {
		props["log.dirs"] = "/data"
		cfg, _, err := config.Parse(props)
		if err != nil {
			t.Fatal(err)
		}
		_, _, asSource := OpenSource(cfg.ObjectStore())
		for _, err := range []error{Check(cfg), asSource} {
			if text := fmt.Sprint(err); !strings.Contains(text, "remote.storage."+service) || !strings.Contains(text, "nocloud") {
				t.Errorf("%s: %v", service, err)
			}
		}
	}
}
