package redis

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine"
)

// saver lets concurrent calls share a save, which blocks a server for a time that grows with its users.
type saver struct {
	mu sync.Mutex // is held during a save, which ends with the context of its call
	// The last save that has succeeded began at this instance and time.
	instance string
	began    time.Time
}

// save returns once a save that began after the call has succeeded at the server of c.
func (s *saver) save(c conn, state info) error {
	called := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	sameServer := s.instance != "" && s.instance == state.instance()
	if sameServer && s.began.After(called) {
		return nil
	}
	began := time.Now()
	if err := c.saveUsers(state); err != nil {
		return err
	}
	s.instance, s.began = state.instance(), began
	return nil
}

const revivalRisk = "a restart may bring a revoked user back, because"

// saveUsers succeeds if a restart cannot bring a deleted user back. state has the section "server".
func (c conn) saveUsers(state info) error {
	_, err := c.acl("SAVE")
	switch {
	case err == nil:
		return nil
	case !strings.Contains(err.Error(), "not configured to use an ACL file"):
		return fmt.Errorf("%s Grove cannot save the users: %w; "+
			"Grove's account needs +acl|save, and an aclfile and its folder must be writable", revivalRisk, err)
	case state.instance() == "":
		return engine.Invalid("%s the server may have a configuration file: grant +info to Grove's account", revivalRisk)
	case state.field("config_file") != "": // an administrator or a Sentinel may have saved the user there
		return c.rewriteConfig()
	}
	return nil
}

// rewriteConfig saves the users in the configuration file, if the account was given that right by name. A right
// that merely follows from +@all does not count, because the command harms some files: it pins requirepass, and
// repeats the users of included files, so that the server no longer starts.
func (c conn) rewriteConfig() error {
	rules, err := c.ownCommandRules()
	if err != nil {
		return err
	}
	// Redis 7.0 may spell the right out among the exceptions to +@all.
	if !slices.Contains(rules, "+config|rewrite") || slices.Contains(rules, "+@all") {
		return engine.Invalid("%s the configuration file may have it: set aclfile to a file with the output of "+
			"ACL LIST. If CONFIG REWRITE is usual at this server, as with Sentinel, give Grove an account with "+
			"exactly +acl +ping +info +config|rewrite instead", revivalRisk)
	}
	if _, err := c.do("CONFIG", "REWRITE"); err != nil {
		return fmt.Errorf("%s Grove cannot save the users: %w; the configuration file and its folder must be writable",
			revivalRisk, err)
	}
	return nil
}

// ownCommandRules returns the rules for commands of Grove's account, such as "+info".
func (c conn) ownCommandRules() ([]string, error) {
	name, err := client.String(c.acl("WHOAMI"))
	if err != nil {
		return nil, err
	}
	fields, err := client.Values(c.acl("GETUSER", name))
	if err != nil {
		return nil, err
	}
	for i := 0; i+1 < len(fields); i += 2 { // names and values alternate
		if field, _ := client.String(fields[i], nil); field == "commands" {
			rules, err := client.String(fields[i+1], nil)
			return strings.Fields(rules), err
		}
	}
	return nil, nil
}
