package record

import (
	"errors"
	"strings"
	"testing"
)

// An LZ4 frame with dependent blocks must be refused, because Java clients cannot read it. Such frames are
// valid LZ4, and the JavaScript library lz4js writes them.
func TestDependentLz4BlocksAreRefused(t *testing.T) {
	good, err := new(Compressor).compress(nil, Lz4, 6, []byte(strings.Repeat("a record ", 1000)))
	if err != nil {
		t.Fatal(err)
	}
	var d Decompressor
	if err := d.open(Lz4, 2, good, 0); err != nil {
		t.Fatal(err)
	}
	if b, err := d.inflate(nil); len(b) != 9000 || err != nil {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	good[4] &^= lz4FlagAlone
	good[6] = lz4HeadChecksum(good[4:6])
	if err := d.open(Lz4, 2, good, 0); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), errLz4Dependent.Error()) {
		t.Errorf("%v", err)
	}
}
