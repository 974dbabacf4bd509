package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"regexp"
	"testing"
)

// release.pgo is the CPU profile for profile-guided optimization, which .ci/profile generates. It must cover
// the produce path, and must not contain file paths of the machine that recorded it.
func TestTheReleaseProfileHasTheDataPathAndNoLocalPaths(t *testing.T) {
	packed, err := os.ReadFile("release.pgo")
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	profile, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(profile, []byte("seedlog/storage/record.ValidateProduce")) {
		t.Error("the profile has no produce path")
	}
	// In the profile's protobuf encoding, each string is the tag 0x32 (field 6), a length and the text.
	if path := regexp.MustCompile(`\x32[\x04-\x7f]/(home|root|tmp|usr|var|opt|lib|Users)/[ -~]*`).Find(profile); path != nil {
		t.Errorf("the profile has an absolute path: %q", path)
	}
}
