package server

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
)

// connectionLimits limit the connections of one API listener. A client is an IPv4 address or an
// IPv6 /64 network. Zero selects the defaults below.
type connectionLimits struct{ Total, PerClient int }

const (
	defaultMaxConnections = 16384
	defaultMaxPerClient   = 8192
	// reservedFiles is the number of file descriptors reserved for the Raft log, snapshots and peer
	// connections, with a margin.
	reservedFiles = 512
)

func (c connectionLimits) validate() error {
	switch {
	case c.Total < 0 || c.PerClient < 0:
		return errors.New("max_connections and max_connections_per_client cannot be negative")
	case c.Total > 0 && c.PerClient > c.Total:
		return fmt.Errorf("max_connections_per_client = %d is above max_connections = %d", c.PerClient, c.Total)
	}
	return nil
}

// withDefaults replaces zero values with their defaults.
func (c connectionLimits) withDefaults() connectionLimits {
	c.Total = cmp.Or(c.Total, max(defaultMaxConnections, c.PerClient))
	c.PerClient = cmp.Or(c.PerClient, min(defaultMaxPerClient, c.Total))
	return c
}

// fitFileLimit scales the connection limits down to fit the open file limit, files (0 if unknown).
// A node without free descriptors could not write its log or reach its peers.
func fitFileLimit(listeners []listenerConfig, files int, log hclog.Logger) {
	total := 0
	for i := range listeners {
		c := listeners[i].connections.withDefaults()
		listeners[i].connections = c
		total += c.Total
	}
	if files == 0 || total+reservedFiles <= files {
		return
	}
	room := max(files-reservedFiles, files/2)
	for i := range listeners {
		c := &listeners[i].connections
		c.Total = max(1, c.Total*room/total)
		c.PerClient = min(c.PerClient, c.Total)
	}
	log.Warn("the system's limit of open files is too low for the configured connections, so fewer are accepted; "+
		"raise the limit (ulimit -n, LimitNOFILE) or lower max_connections",
		"files", files, "configured", total, "needed", total+reservedFiles, "taken", room)
}
