package redis

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// saver lets concurrent revocations share a save, which blocks a server for a time that grows with its users.
type saver struct {
	mu sync.Mutex // is held during a save, which ends with the context of its revocation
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

// saveUsers writes the users to the file from which a restart loads them, if the server has one. Nothing tells
// whether an administrator or a Sentinel has saved a user there. state has the section "server".
func (c conn) saveUsers(state info) error {
	_, err := c.acl("SAVE")
	if err != nil && strings.Contains(err.Error(), "not configured to use an ACL file") {
		if state.instance() != "" && state.field("config_file") == "" {
			return nil
		}
		_, err = c.do("CONFIG", "REWRITE")
	}
	if err != nil {
		return fmt.Errorf("a restart may bring a revoked user back, because Grove cannot save the users: %w; "+
			"the server needs a writable aclfile, or a writable configuration file and +config|rewrite "+
			"for Grove's account", err)
	}
	return nil
}
