package conn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	keyProduce            = int16(kmsg.Produce)
	keyFetch              = int16(kmsg.Fetch)
	keyApiVersions        = int16(kmsg.ApiVersions)
	keyControlledShutdown = int16(kmsg.ControlledShutdown)

	// headerMin is the size of the key, version and correlation id.
	headerMin = 8
)

var errHeader = errors.New("malformed request header")

// headerVersion returns the request header version that the given API key and API version use.
func headerVersion(key, version int16, flexible bool) int {
	switch {
	case key == keyControlledShutdown && version == 0:
		return 0
	case flexible:
		return 2
	}
	return 1
}

// header is a parsed request header.
type header struct {
	key, version  int16
	correlationID int32
	client        []byte // the client id, as a subslice of the frame
	null          bool   // the client id is null
}

// parseHeader parses a request header of the given version, and returns it with the rest of the frame.
func parseHeader(frame []byte, version int) (h header, body []byte, err error) {
	if len(frame) < headerMin {
		return h, nil, fmt.Errorf("%w: %d bytes", errHeader, len(frame))
	}
	h.key = int16(binary.BigEndian.Uint16(frame))
	h.version = int16(binary.BigEndian.Uint16(frame[2:]))
	h.correlationID = int32(binary.BigEndian.Uint32(frame[4:]))
	h.null = true
	b := frame[headerMin:]
	if version == 0 {
		return h, b, nil
	}
	if len(b) < 2 {
		return h, nil, fmt.Errorf("%w: ends before the client id", errHeader)
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	b = b[2:]
	switch {
	case n < -1 || n > len(b):
		return h, nil, fmt.Errorf("%w: client id of %d bytes, %d left", errHeader, n, len(b))
	case n >= 0:
		h.client = b[:n]
		h.null = false
		b = b[n:]
	}
	if version < 2 {
		return h, b, nil
	}
	if b, err = SkipTags(b); err != nil {
		return h, nil, fmt.Errorf("%w: %w", errHeader, err)
	}
	return h, b, nil
}

// requestName formats an API key and version for error messages.
func requestName(key, version int16) string {
	s := kmsg.NameForKey(key)
	if s == "" || s == "Unknown" {
		s = "key " + strconv.Itoa(int(key))
	}
	return s + " v" + strconv.Itoa(int(version))
}
