//go:build !linux

package command

import (
	"os"
	"os/exec"
	"strconv"
)

// Running reports whether any process of the group is left.
func (g *Group) Running() bool { return g.signal(0) }

func (g *Group) resources() resources { return lsof("-g", g.leader.PID()) }

// Owns reports whether the group is known to have the TCP connection between two addresses.
func (g *Group) Owns(local, remote string) bool { return g.resources().has(local, remote) }

func ownResources() resources { return lsof("-p", os.Getpid()) }

func lsof(selector string, id int) resources {
	output, _ := exec.Command("lsof", "-nP", "-F", "fatPn", selector, strconv.Itoa(id)).Output() // it also fails if it finds nothing
	return parseLsof(string(output))
}
