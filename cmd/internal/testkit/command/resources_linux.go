package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Running reports whether any process of the group is left. Zombies do not count, because a container may never reap them.
func (g *Group) Running() bool {
	return g.signal(0) && slices.ContainsFunc(g.members(), func(pid int) bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		zombie := strings.Contains(string(status), "\nState:\tZ") && strings.Contains(string(status), "\nThreads:\t1\n")
		return err == nil && !zombie
	})
}

func (g *Group) members() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if group, _ := syscall.Getpgid(pid); group == g.leader.PID() {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// withDescendants adds the children of processes, their children, and so on.
func withDescendants(pids []int) []int {
	children := map[int][]int{}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			parent := parentOf(pid)
			children[parent] = append(children[parent], pid)
		}
	}

	for i := 0; i < len(pids); i++ {
		for _, child := range children[pids[i]] {
			if !slices.Contains(pids, child) {
				pids = append(pids, child)
			}
		}
	}
	return pids
}

// parentOf returns zero if the process has ended.
func parentOf(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	number, _, _ := strings.Cut(rest, "\n")
	parent, _ := strconv.Atoi(number)
	return parent
}

func (g *Group) resources() resources { return resourcesOf(g.members()...) }

func ownResources() resources { return resourcesOf(os.Getpid()) }

// descriptors returns the symbolic links to the open files of processes.
func descriptors(pids []int) (links []string) {
	for _, pid := range pids {
		own, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		links = append(links, own...)
	}
	return links
}

// resourcesOf ignores errors, because processes and files may go away meanwhile.
func resourcesOf(pids ...int) (r resources) {
	inodes := map[string]bool{}
	for _, link := range descriptors(pids) {
		target, _ := os.Readlink(link)
		if inode, ok := strings.CutPrefix(target, "socket:["); ok {
			inodes[strings.TrimSuffix(inode, "]")] = true
		} else if filepath.IsAbs(target) && isWritten(link, target) {
			r.written = append(r.written, target)
		}
	}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		if len(r.sockets) < len(inodes) {
			r.sockets = append(r.sockets, socketsIn(table, inodes)...)
		}
	}
	return r
}

// isWritten relies on the link's permissions, which are the mode in which the file is open.
func isWritten(link, target string) bool {
	if info, err := os.Lstat(link); err != nil || info.Mode()&0o200 == 0 {
		return false
	}
	info, err := os.Stat(target)
	return err == nil && info.Mode().IsRegular()
}

func socketsIn(table string, inodes map[string]bool) (sockets []socket) {
	const localColumn, remoteColumn, inodeColumn = 1, 2, 9
	port := func(address string) int {
		_, hex, _ := strings.Cut(address, ":")
		n, _ := strconv.ParseUint(hex, 16, 16)
		return int(n)
	}
	text, _ := os.ReadFile(table)
	for line := range strings.Lines(string(text)) {
		if columns := strings.Fields(line); len(columns) > inodeColumn && inodes[columns[inodeColumn]] {
			sockets = append(sockets, socket{port(columns[localColumn]), port(columns[remoteColumn])})
		}
	}
	return sockets
}
