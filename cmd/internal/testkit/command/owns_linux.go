package command

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Owns reports whether the group is known to have the TCP connection between two addresses.
func (g *Group) Owns(local, remote string) bool { return owns(g.members, local, remote) }

// Owns reports whether the group or a descendant is known to have the TCP connection between two addresses.
func (f Family) Owns(local, remote string) bool {
	return owns(func() []int { return withDescendants(f.members()) }, local, remote)
}

func owns(processes func() []int, local, remote string) bool {
	inode, ok := inodeOf(local, remote)
	if !ok {
		return resourcesOf(processes()...).has(local, remote)
	}
	name := fmt.Sprintf("socket:[%d]", inode)
	return inode != 0 && slices.ContainsFunc(descriptors(processes()), func(link string) bool {
		target, _ := os.Readlink(link)
		return target == name
	})
}

// socketQuery is a netlink message with an inet_diag_req_v2, as in sock_diag(7).
type socketQuery struct {
	Header                 unix.NlMsghdr
	Family, Protocol, _, _ uint8
	States                 uint32
	LocalPort, RemotePort  [2]byte
	Local, Remote          [16]byte
	Interface              uint32
	Cookie                 uint64
}

// inodeAt is the position of idiag_inode in the response.
const inodeAt = unix.SizeofNlMsghdr + 68

// kernelAnswers is set once a query has succeeded. An error then means that the socket is closed, and not that the kernel lacks sock_diag.
var kernelAnswers atomic.Bool

// inodeOf asks the kernel for one IPv4 socket. Reading /proc/net/tcp instead would delay each connection by tens of milliseconds.
func inodeOf(local, remote string) (inode uint32, ok bool) {
	from, _ := netip.ParseAddrPort(local)
	to, _ := netip.ParseAddrPort(remote)
	if !from.Addr().Is4() || !to.Addr().Is4() {
		return 0, false
	}
	q := socketQuery{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: ^uint32(0), Cookie: ^uint64(0)}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(q.LocalPort[:], from.Port())
	binary.BigEndian.PutUint16(q.RemotePort[:], to.Port())
	copy(q.Local[:], from.Addr().AsSlice())
	copy(q.Remote[:], to.Addr().AsSlice())
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, false
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	response := make([]byte, 1024)
	defer kernel.Close()
	if binary.Write(kernel, binary.NativeEndian, q) != nil {
		return 0, false
	}
	n, _ := kernel.Read(response)
	if n > 0 && binary.NativeEndian.Uint16(response[4:]) == unix.NLMSG_ERROR {
		return 0, kernelAnswers.Load()
	}
	found := n >= inodeAt+4 && binary.NativeEndian.Uint16(response[4:]) == unix.SOCK_DIAG_BY_FAMILY
	kernelAnswers.CompareAndSwap(false, found)
	return binary.NativeEndian.Uint32(response[inodeAt:]), found
}
