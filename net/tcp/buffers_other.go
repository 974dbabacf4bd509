//go:build !linux

package tcp

import (
	"time"

	"seedlog/net"
)

func (c *conn) receiveBufferBytes() int { return 0 }

func (c *conn) unlockBuffers(net.Buffers) bool { return false }

// QueuedBytes implements net.BufferTuner.
func (c *conn) QueuedBytes() int { return 0 }

// RoundTrip implements net.BufferTuner.
func (c *conn) RoundTrip() time.Duration { return 0 }
