package redis

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
)

// info is the answer to INFO for some sections.
type info struct {
	text   string
	denied bool // the account lacks the right
}

// info requests sections in one round trip. Some proxies and hosted servers lack the command, so a refusal is
// no error.
func (c conn) info(sections ...string) (info, error) {
	answers, err := c.sendWithInfo(nil, sections)
	return infoOf(answers), err
}

// sendWithInfo sends an ACL subcommand, if any, and INFO for each section. The answers include refusals.
func (c conn) sendWithInfo(acl []any, sections []string) ([]any, error) {
	if acl != nil {
		_ = c.Send("ACL", acl...) // do reports a broken connection
	}
	for _, section := range sections {
		_ = c.Send("INFO", section) // Redis 6 takes only one
	}
	answers, err := c.do("")
	all, _ := answers.([]any)
	return all, err
}

func infoOf(answers []any) (i info) {
	for _, answer := range answers {
		switch answer := answer.(type) {
		case []byte:
			i.text += "\n" + string(answer)
		case client.Error:
			i.denied = i.denied || strings.HasPrefix(string(answer), "NOPERM")
		}
	}
	return i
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

// isYoungerThan reports whether the server has certainly started within that time. It counts whole seconds.
func (i info) isYoungerThan(age time.Duration) bool {
	uptime, err := time.ParseDuration(i.field("uptime_in_seconds") + "s")
	return err == nil && uptime+time.Second < age
}

// wasPromoted reports whether the server continues the replication of another one.
func (i info) wasPromoted() bool { return strings.Trim(i.field("master_replid2"), "0") != "" }

// hasRun reports whether a subcommand has succeeded since the server's start. Redis 6 does not count them.
func (i info) hasRun(command string) bool {
	counts := map[string]string{}
	for pair := range strings.SplitSeq(i.field("cmdstat_"+command), ",") {
		name, count, _ := strings.Cut(pair, "=")
		counts[name] = count
	}
	return counts["calls"] != counts["failed_calls"]
}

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

// MissingRights implements database.RightsChecker.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	var state info
	_ = s.withConn(ctx, func(c conn) (err error) { // an error leaves the rights unknown
		if state, err = c.info("server", "replication"); err != nil || len(state.peers()) == 0 {
			return err
		}
		answer, err := client.String(c.acl("DRYRUN", s.account, "CONFIG", "REWRITE"))
		if err == nil && answer != "OK" {
			missing = append(missing, "Grove's account cannot remove the users that a Sentinel saves: "+
				"it needs +config|rewrite")
		}
		return nil
	})
	if state.denied {
		return []string{"Grove's account cannot find a user after a failover or a restart: it needs +info"}
	}
	if strings.Contains(state.text, "_mode:sentinel\r") { // redis_mode, or server_mode in Valkey
		return []string{"Grove's account is at a Sentinel, whose users cannot log in at Redis: " +
			"use an address that leads to the primary"}
	}
	ctx, cancel := remote.AllReplicas.Start(ctx)
	defer cancel()
	for _, addr := range state.peers() {
		if err := s.withPeer(ctx, addr, func(conn) error { return nil }); err != nil {
			return append(missing, fmt.Sprintf("Grove's account cannot log in at %s, as it must after a failover: %v", addr, err))
		}
	}
	return missing
}
