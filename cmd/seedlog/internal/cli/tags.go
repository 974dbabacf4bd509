package cli

import "github.com/twmb/franz-go/pkg/kmsg"

// TaggedField returns the value of one of Seedlog's tagged fields, and whether the message has that field.
func TaggedField(tags *kmsg.Tags, tag uint32) (value []byte, ok bool) {
	tags.Each(func(found uint32, b []byte) {
		if found == tag {
			value = b
			ok = true
		}
	})
	return value, ok
}
