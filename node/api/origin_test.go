package api

import "testing"

func TestClientIDsOfNodes(t *testing.T) {
	for id, want := range map[string]bool{
		"node-1": true, "node-12/9f3c/forwarding1#3@7": true, "raft-client-3000": true, "broker-2-fetcher-0": true,
		"": false, "node-": false, "node-app": false, "node-1-consumer": false, "broker-2": false, "raft-client-1x": false,
	} {
		if got := isNodeClientID(id); got != want {
			t.Errorf("%q is a node's: %t, want %t", id, got, want)
		}
	}
}
