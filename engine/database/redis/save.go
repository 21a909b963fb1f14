package redis

import (
	"fmt"
	"strings"
	"sync"
	"time"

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

// saveUsers succeeds if a restart cannot bring a deleted user back. state has the section "server".
//
// It never runs CONFIG REWRITE. That command repeats the users of included files, so that the server no longer
// starts, and pins the present requirepass. Nothing tells whether an administrator or a Sentinel has run it.
func (c conn) saveUsers(state info) error {
	const risk = "a restart may bring a revoked user back, because"
	_, err := c.acl("SAVE")
	switch {
	case err == nil:
		return nil
	case !strings.Contains(err.Error(), "not configured to use an ACL file"):
		return fmt.Errorf("%s Grove cannot save the users: %w; "+
			"Grove's account needs +acl|save, and an aclfile and its folder must be writable", risk, err)
	case state.instance() == "":
		return engine.Invalid("%s the server may have a configuration file: grant +info to Grove's account", risk)
	case state.field("config_file") != "":
		return engine.Invalid("%s CONFIG REWRITE can store it in the configuration file, which Grove never changes: "+
			"write the output of ACL LIST to a file, set aclfile to its path in place of any user lines, "+
			"and restart the server", risk)
	}
	return nil
}
