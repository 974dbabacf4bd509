package registry

import (
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// machineNames returns the names by which the programs on this machine reach it. A web site cannot have one of them,
// because they come from the machine itself and not from DNS.
func machineNames() []string {
	path := "/etc/hosts"
	if runtime.GOOS == "windows" {
		path = filepath.Join(os.Getenv("SystemRoot"), `System32\drivers\etc\hosts`)
	}

	// Without one of the sources, its names need --allow-host, and the refusal says so.
	hostname, _ := os.Hostname()
	hosts, _ := os.ReadFile(path)
	return namesOf(hostname, string(hosts))
}

// namesOf returns the forms of a host name, and the names that a hosts file gives to that host or to loopback.
func namesOf(hostname, hosts string) (names []string) {
	if hostname != "" {
		short, _, _ := strings.Cut(hostname, ".")
		names = []string{hostname, short, short + ".local", short + ".localdomain"}
	}
	isHostname := func(name string) bool { return strings.EqualFold(name, hostname) }

	for line := range strings.Lines(hosts) {
		entry, _, _ := strings.Cut(line, "#")
		fields := strings.Fields(entry)
		if len(fields) < 2 {
			continue
		}
		address, _ := netip.ParseAddr(fields[0]) // an invalid address is not loopback
		if address.IsLoopback() || slices.ContainsFunc(fields[1:], isHostname) {
			names = append(names, fields[1:]...)
		}
	}
	return names
}
