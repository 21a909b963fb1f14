package database

import (
	"sync"
	"time"
)

// silenceAfter tells a ping that has hung from one that an address has refused at once.
const silenceAfter = time.Second

// silences remembers the addresses whose last ping has hung. Only one revocation at a time waits for such an
// address. The others fail there at once, so that their users end at the other addresses without delay.
type silences struct {
	mu    sync.Mutex
	byKey map[string]*silence // by database.key
}

type silence struct {
	err     error
	probing bool
}

// ping calls f, unless the address is silent and another ping already waits for it. Only a ping can tell: the
// failure of a drop may be the slow answer of a healthy server, which must go on locking out other users.
func (s *silences) ping(key string, f func() error) error {
	probed, err := s.begin(key)
	if err != nil {
		return err
	}
	start := time.Now()
	defer func() { s.end(key, probed, err, time.Since(start)) }() // also after a panic
	err = f()
	return err
}

// begin returns the silence that the ping probes, if any, or the error of a ping that must not wait.
func (s *silences) begin(key string) (*silence, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.byKey[key]
	if known == nil {
		return nil, nil
	}
	if known.probing {
		return nil, known.err
	}
	known.probing = true
	return known, nil
}

func (s *silences) end(key string, probed *silence, err error, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if probed != nil {
		probed.probing = false
	}
	switch {
	case err == nil || took < silenceAfter:
		delete(s.byKey, key)
	case s.byKey[key] == nil:
		s.byKey[key] = &silence{err: err}
	}
}
