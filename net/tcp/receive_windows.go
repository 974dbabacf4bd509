package tcp

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// receiver never finds bytes without waiting, which net.NoWait allows. Go's sockets on Windows have no such read.
type receiver struct{}

func (*receiver) init() {}

func (*receiver) arrived(syscall.RawConn, []byte) int { return 0 }

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// peerClosed reports whether the peer has closed the connection. It does not wait.
func peerClosed(fd uintptr) bool {
	const pollErr, pollHup, pollRdNorm = 0x1, 0x2, 0x100
	polled := struct { // WSAPOLLFD
		fd              uintptr
		events, revents int16
	}{fd: fd, events: pollRdNorm}
	ready, _, _ := wsaPoll.Call(uintptr(unsafe.Pointer(&polled)), 1, 0)
	return int32(ready) > 0 && polled.revents&(pollErr|pollHup) != 0
}
