package controller

import (
	"testing"

	"seedlog/node/meta"
)

func TestOnlyStoresChangeOnRunningListeners(t *testing.T) {
	w := newWorld(t, nil)
	w.start(1)
	for op, accepted := range map[string]bool{
		"set listener.name.a.ssl.keystore.location=/a": true,
		"set listener.name.a.ssl.key.password=a":       true,
		"delete listener.name.a.ssl.client.auth":       true,
		"set listener.name.a.ssl.client.auth=none":     false,
		"set ssl.client.auth=none":                     false,
		"append sasl.enabled.mechanisms=PLAIN":         false,
		"set listener.name.a.plain.sasl.jaas.config=x": false,
	} {
		if got := w.alterOps(meta.BrokerResource, "1", op); (got.ErrorCode == 0) != accepted {
			t.Errorf("%s: error code %d", op, got.ErrorCode)
		}
	}
}
