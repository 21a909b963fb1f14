package redis

import (
	"cmp"
	"context"
	"net"
	"strings"

	"github.com/tokengrove/grove/engine/database"
)

// The values of info.mode that Grove does not support.
const clusterMode, sentinelMode = "cluster", "sentinel"

// info is the answer to INFO for some sections.
type info struct{ text string }

// info requests sections in one round trip. A refusal is no error and leaves the section out, so that an account
// without the right still issues users.
func (c conn) info(sections ...string) (i info, err error) {
	for _, section := range sections {
		_ = c.Send("INFO", section) // Redis 6 takes only one; do reports a broken connection
	}
	answers, err := c.do("")
	all, _ := answers.([]any)
	for _, answer := range all {
		if text, ok := answer.([]byte); ok {
			i.text += "\n" + string(text)
		}
	}
	return i, err
}

// field returns the value of a line, or "".
func (i info) field(name string) string {
	_, rest, _ := strings.Cut(i.text, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// instance is random for each run of a server.
func (i info) instance() string {
	if id := i.field("run_id"); len(id) == database.HomeIDLength {
		return id
	}
	return ""
}

// mode is "standalone" for a primary or a replica. Valkey has its own name for the field.
func (i info) mode() string { return cmp.Or(i.field("redis_mode"), i.field("server_mode")) }

// wasPromoted reports whether the server continues the replication of another one.
func (i info) wasPromoted() bool { return strings.Trim(i.field("master_replid2"), "0") != "" }

// replicas returns the addresses in lines such as "slave0:ip=10.0.0.2,port=6379,state=online,offset=1,lag=0".
func (i info) replicas() (addresses []string) {
	for line := range strings.Lines(i.text) {
		name, rest, _ := strings.Cut(line, ":ip=")
		host, rest, _ := strings.Cut(rest, ",port=")
		port, _, _ := strings.Cut(rest, ",")
		isServer := port != "" && port != "0" // a backup tool replicates without listening
		if strings.HasPrefix(name, "slave") && isServer {
			addresses = append(addresses, net.JoinHostPort(host, port))
		}
	}
	return addresses
}

// peers returns the addresses of the replicas, and of any primary.
func (i info) peers() []string {
	if host := i.field("master_host"); host != "" {
		return append(i.replicas(), net.JoinHostPort(host, i.field("master_port")))
	}
	return i.replicas()
}

// Home implements database.LocalUsers.
func (s *server) Home(ctx context.Context) (home database.Home, err error) {
	err = s.withConn(ctx, func(c conn) error {
		state, err := c.info("server", "replication")
		if state.instance() != "" {
			home = database.Home{Instance: state.instance(), Servers: 1 + len(state.peers())}
		}
		return err
	})
	return home, err
}

// Instance implements database.Identified.
func (s *server) Instance(ctx context.Context) string {
	home, _ := s.Home(ctx) // an error leaves the instance unknown
	return home.Instance
}
