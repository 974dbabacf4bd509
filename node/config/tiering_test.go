package config

import (
	"strings"
	"testing"
)

// The expected error messages are those of Kafka 4.4's LogConfig.
func TestTieredTopicsAreValidatedAsInKafka(t *testing.T) {
	c := mustParse(t, map[string]string{"remote.log.storage.system.enable": "true"})
	for _, tc := range []struct{ settings, want string }{
		{"", ""},
		{"cleanup.policy=", ""},
		{"retention.ms=-1 local.retention.ms=-1", ""},
		{"cleanup.policy=compact,delete", "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."},
		{"local.retention.ms=-1", "Invalid value -1 for configuration local.retention.ms: Value must not be -1 as retention.ms value is set as 604800000."},
		{
			"retention.bytes=5 local.retention.bytes=6",
			"Invalid value 6 for configuration local.retention.bytes: Value must not be more than retention.bytes property value: 5",
		},
		{
			"local.retention.ms=5 remote.copy.lag.ms=6",
			"Invalid value 6 for configuration remote.copy.lag.ms: Value must not exceed local.retention.ms (effective value: 5)",
		},
		{
			"retention.bytes=5 remote.copy.lag.bytes=6",
			"Invalid value 6 for configuration remote.copy.lag.bytes: Value must not exceed local.retention.bytes (effective value: 5)",
		},
		{"remote.log.copy.disable=true", ""},
		{
			"remote.log.copy.disable=true local.retention.ms=5",
			"When `remote.log.copy.disable` is set to true, the `local.retention.ms` and `retention.ms` must be set to the identical value because there will be no more logs copied to the remote storage.",
		},
	} {
		overrides := map[string]string{"remote.storage.enable": "true"}
		for s := range strings.FieldsSeq(tc.settings) {
			name, value, _ := strings.Cut(s, "=")
			overrides[name] = value
		}
		if err := c.CheckTopicSet(overrides); (err == nil) != (tc.want == "") || (err != nil && err.Error() != tc.want) {
			t.Errorf("%s: %v", tc.settings, err)
		}
	}
	tiered := map[string]string{"remote.storage.enable": "TRUE"}
	if err := mustParse(t, nil).CheckTopicSet(tiered); err == nil || !strings.HasPrefix(err.Error(), "Tiered Storage functionality is disabled") {
		t.Errorf("without remote.log.storage.system.enable: %v", err)
	}
	if _, _, err := Parse(map[string]string{"remote.log.storage.system.enable": "true", "log.local.retention.ms": "-1"}); err == nil {
		t.Error("an unlimited local retention is accepted on a broker with a limited total one")
	}
}
