package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/internal/wire"
)

const (
	// configsBytesMax limits the encoded size of one DescribeConfigs response. It is enough for about 40,000
	// topics.
	configsBytesMax = 64 << 20
	// configsGrowth is how many bytes of memory are reserved for the response per byte of the request.
	configsGrowth = 1024
)

// configsResponse is a DescribeConfigs response that encodes each resource as it is added. That saves memory,
// because settings are several times larger in structs than on the wire.
type configsResponse struct {
	kmsg.DescribeConfigsResponse // its Resources field stays empty
	resources                    [][]byte
	bytes                        int
	scratch                      []byte
}

// overflow returns an error code and message once the response has no room for more settings.
func (c *configsResponse) overflow() (int16, string) {
	if c.bytes < configsBytesMax {
		return 0, ""
	}
	return kerr.PolicyViolation.Code, "The response exceeds 64 MiB. Describe fewer resources per request."
}

// add encodes one resource. kmsg can encode only whole responses, so add encodes a response with just this
// resource, and strips the surrounding fields.
func (c *configsResponse) add(resource kmsg.DescribeConfigsResponseResource) {
	one := kmsg.DescribeConfigsResponse{Version: c.Version, Resources: []kmsg.DescribeConfigsResponseResource{resource}}
	c.scratch = one.AppendTo(c.scratch[:0])
	encoded := c.scratch[4+4:] // skip the throttle time and the array length
	if c.IsFlexible() {
		encoded = c.scratch[4+1 : len(c.scratch)-1] // in a flexible version, the array length is one byte and a byte for tagged fields ends the response
	}
	c.resources = append(c.resources, slices.Clone(encoded))
	c.bytes += len(encoded)
}

// AppendTo implements kmsg.Response.
func (c *configsResponse) AppendTo(dst []byte) []byte {
	const framingBytesMax = 10
	w := wire.Writer{Buf: slices.Grow(dst, c.bytes+framingBytesMax), Flexible: c.IsFlexible()}
	w.Int32(c.ThrottleMillis)
	w.Array(len(c.resources))
	for _, encoded := range c.resources {
		w.Buf = append(w.Buf, encoded...)
	}
	w.NoTags()
	return w.Buf
}
