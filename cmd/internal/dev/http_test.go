package dev

import (
	"strings"
	"testing"
)

func TestHTTPAddresses(t *testing.T) {
	for first, want := range map[string]string{
		"": ",", ":7000": "127.0.0.1:7000,127.0.0.1:7001", "[::1]:0": "[::1]:0,[::1]:0",
		"7000": "", ":65535": "", ":-1": "",
	} {
		got, err := httpAddresses(first, 2)
		if strings.Join(got, ",") != want || (err != nil) != (want == "") {
			t.Errorf("%q: %v, %v; want %q", first, got, err, want)
		}
	}
}
