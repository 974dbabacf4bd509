package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// socket is a TCP socket. A listener has no remote port.
type socket struct{ local, remote int }

// resources are what processes have open. They are empty if the system does not tell.
type resources struct {
	sockets []socket
	written []string // the paths of the regular files that are open for writing
}

// portOf returns the port of host:port, or zero.
func portOf(address string) int {
	port, _ := strconv.Atoi(address[strings.LastIndexByte(address, ':')+1:])
	return port
}

func (r resources) has(local, remote string) bool {
	return slices.Contains(r.sockets, socket{portOf(local), portOf(remote)})
}

// Listens reports whether the group is known to accept TCP connections.
func (g *Group) Listens() bool {
	return slices.ContainsFunc(g.resources().sockets, func(s socket) bool { return s.remote == 0 })
}

// Shares describes something that the group uses and that a second run of the command may use too. It returns "" if the
// group only connects to the given addresses, and only writes below the given folder.
func (g *Group) Shares(addresses []string, folder string) string {
	if resolved, err := filepath.EvalSymlinks(folder); err == nil {
		folder = resolved
	}
	return g.resources().shared(addresses, folder, ownResources().written)
}

// Stateless reports whether the group has no file open for writing, and has connected only to the given addresses.
func (g *Group) Stateless(addresses []string) bool {
	return g.resources().withoutServers().shared(addresses, os.DevNull, ownResources().written) == ""
}

// withoutServers leaves out the listeners, such as a health port, and the connections that they have accepted.
func (r resources) withoutServers() resources {
	served := func(s socket) bool { return slices.Contains(r.sockets, socket{local: s.local}) }
	return resources{slices.DeleteFunc(slices.Clone(r.sockets), served), r.written}
}

func (r resources) shared(addresses []string, folder string, inherited []string) string {
	for _, s := range r.sockets {
		if s.remote == 0 {
			return fmt.Sprint("listens on port ", s.local)
		}
		if !slices.ContainsFunc(addresses, func(a string) bool { return portOf(a) == s.remote }) {
			return fmt.Sprint("has a connection to port ", s.remote)
		}
	}
	for _, path := range r.written {
		own := strings.HasPrefix(path, folder+"/") || strings.Contains(path, "/hsperfdata_") // each JVM has such a file
		if !own && !slices.Contains(inherited, path) {
			return fmt.Sprintf("writes to %q", path)
		}
	}
	if len(r.sockets) == 0 {
		return "does not show what it has open"
	}
	return ""
}

// parseLsof reads the output of `lsof -nP -F fatPn`, in which the first letter of each line names a field of a file.
func parseLsof(output string) (r resources) {
	fields := map[byte]string{}
	for line := range strings.Lines(output) {
		if line[0] == 'f' {
			clear(fields)
		}
		fields[line[0]] = strings.TrimSuffix(line[1:], "\n")
		switch {
		case line[0] != 'n':
		case fields['P'] == "TCP":
			local, remote, _ := strings.Cut(fields['n'], "->")
			if portOf(local) != 0 {
				r.sockets = append(r.sockets, socket{portOf(local), portOf(remote)})
			}
		case fields['t'] == "REG" && strings.ContainsAny(fields['a'], "wu"):
			r.written = append(r.written, fields['n'])
		}
	}
	return r
}
