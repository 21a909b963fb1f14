package grovetest

import (
	"os/exec"
	"slices"
)

// Host is the place where a node runs, such as a network namespace.
type Host struct {
	IP string
	// Launcher is a command that enters the host, and then replaces itself with its further arguments.
	Launcher []string
}

// Command returns a command that runs on the host.
func (h Host) Command(words ...string) *exec.Cmd {
	words = slices.Concat(h.Launcher, words)
	return exec.Command(words[0], words[1:]...)
}

// Hosts lists the hosts of a cluster's nodes.
type Hosts []Host

// At returns the host of node i, which is loopback if the list has none.
func (hs Hosts) At(i int) Host {
	if i < len(hs) {
		return hs[i]
	}
	return Host{IP: "127.0.0.1"}
}
