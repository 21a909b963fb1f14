package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"
)

// session holds what all cases of a run share.
type session struct {
	grove, peer server
	prefix      string // starts the names of the run's mounts
	keys        keyRing
	backups     map[string]string // the peer's transit keys, by their settings
	cleanUp     []request
	names       int   // counts the calls of newName
	err         error // the first failure of the run itself; later requests are not sent
}

func newSession(grove, peer server) *session {
	prefix := "compare-" + strings.ToLower(rand.Text()[:6]) + "-"
	return &session{grove: grove, peer: peer, prefix: prefix, keys: keyRing{}, backups: map[string]string{}}
}

// newName returns an unused name for a role or a key.
func (s *session) newName() string {
	s.names++
	return fmt.Sprint("n", s.names)
}

func (s *session) send(to server, r request) response {
	if s.err != nil {
		return response{}
	}
	if !strings.HasPrefix(r.path, "sys/") && !strings.HasPrefix(r.path, "auth/") {
		r.path = s.prefix + r.path
	}
	answer, err := to.send(r)
	s.err = err
	return answer
}

// require sends a request whose refusal ends the run.
func (s *session) require(to server, r request) response {
	answer := s.send(to, r)
	if !answer.accepted() && s.err == nil {
		s.err = fmt.Errorf("%s: %s %s: %s", to.address, r.method, r.path, answer.outcome())
	}
	return answer
}

// prepare sends a request that both servers must accept, and does not compare the answers.
func (s *session) prepare(r request) pair {
	return pair{s.require(s.grove, r), s.require(s.peer, r)}
}

// logIn changes to tokens with equal display names, because SSH certificates contain that name.
func (s *session) logIn() {
	tokens := s.prepare(post("auth/token/create", object{"display_name": "compare", "ttl": "24h"}))
	s.grove.token, s.peer.token = tokens.grove.Auth.Token, tokens.peer.Auth.Token
	s.undoAtClose(post("auth/token/revoke-self", nil))
}

func (s *session) undoAtClose(r request) {
	if s.err == nil {
		s.cleanUp = append(s.cleanUp, r)
	}
}

func (s *session) mount(name, engine string) {
	path := "sys/mounts/" + s.prefix + name
	s.undoAtClose(remove(path))
	s.prepare(post(path, object{"type": engine, "config": object{"default_lease_ttl": "72h", "max_lease_ttl": "8760h"}}))
}

// close removes the run's mounts and tokens, also after a failure, and returns the first failure.
func (s *session) close() error {
	first := s.err
	for _, r := range slices.Backward(s.cleanUp) {
		for _, to := range []server{s.grove, s.peer} {
			s.err = nil
			s.require(to, r)
			first = cmp.Or(first, s.err)
		}
	}
	return first
}

func (s *session) play(c testCase) *trial {
	t := &trial{session: s, inputs: c.inputs, start: time.Now()}
	c.scenario.play(t)
	return t
}
