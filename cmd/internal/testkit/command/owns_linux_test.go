package command

import (
	"fmt"
	"net"
	"os"
	"testing"
)

func TestAGroupOwnsTheConnectionOfItsChild(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	script := fmt.Sprintf("(exec 3<>/dev/tcp/127.0.0.1/%d; read -u 3) & wait", portOf(listener.Addr().String()))
	g, err := Start([]string{"bash", "-c", script}, nil, os.Stdout, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Kill()
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	theirs, ours := conn.RemoteAddr().String(), conn.LocalAddr().String()
	_, quick := inodeOf(theirs, ours)
	t.Log("the kernel answers sock_diag:", quick)
	if !g.Owns(theirs, ours) || g.Owns(ours, theirs) || g.Listens() {
		t.Errorf("the group has %v, want only the connection from %s to %s", g.resources(), theirs, ours)
	}
}

func TestOnlyAFamilyOwnsTheConnectionOfAChildInAnotherGroup(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	// With job control, the child gets a group of its own. It ends when its connection is closed.
	script := fmt.Sprintf("set -m; (exec 3<>/dev/tcp/127.0.0.1/%d; read -u 3) & wait", portOf(listener.Addr().String()))
	g, err := Start([]string{"bash", "-c", script}, nil, os.Stdout, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Kill()
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	theirs, ours := conn.RemoteAddr().String(), conn.LocalAddr().String()
	if group, family := g.Owns(theirs, ours), (Family{g}).Owns(theirs, ours); group || !family {
		t.Errorf("the group owns the connection: %v, and the family: %v", group, family)
	}
}
