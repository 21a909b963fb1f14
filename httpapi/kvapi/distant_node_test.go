package kvapi_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
)

// A replica that lags misses the latest versions, as a distant one does.
func TestWritesOfABusySecretNeedOneAttempt(t *testing.T) {
	s := newServer(t)
	s.write("a", "quiet")
	s.Store.Lagging = true
	barriers := s.Store.Barriers
	s.write(slices.Repeat([]string{"a"}, 60)...)
	if got := s.Store.Barriers - barriers; got != 0 {
		t.Errorf("%d of 60 writes were repeated after a read barrier, want none", got)
	}
	s.Get(root, "secret/data/a").Want(200).Is("data.metadata.version", 61)

	s.Store.Lagging = false
	s.write(slices.Repeat([]string{"a"}, 30)...)
	last := s.Store.Log[len(s.Store.Log)-1].(*fsm.WriteSecret)
	if got := len(last.Bindings) / kv.BindingBytes; got != 4 {
		t.Errorf("without rivals, a write still carries %d bindings, want 4", got)
	}
}

func TestWarningsReflectTheWritesThatTheNodeHasAnswered(t *testing.T) {
	s := newServer(t)
	s.Store.Lagging, s.Store.ArrivesInWaits = true, true
	barriers := s.Store.Barriers
	s.Post(root, "secret/config", obj{"cas_required": true}).Want(204)
	s.Post(root, "secret/metadata/a", obj{"cas_required": false}).Want(200).
		Warns(`"cas_required" set to false, but is mandated by backend config. This value will be ignored.`)
	s.Post(root, "sys/policies/acl/new", obj{"policy": rule("secret/data/*", "read")})
	s.Post(root, "auth/token/create", obj{"policies": "new", "ttl": "1h"}).Want(200).Warns()
	if got := s.Store.Barriers - barriers; got != 0 {
		t.Errorf("the writes have passed %d read barriers, want none", got)
	}
}

func TestFrequentWritesDoNotWaitForEachOther(t *testing.T) {
	s := newServer(t)
	s.write("a")
	s.Store.Lagging, s.Store.ArrivesInWaits = true, true
	applied := s.Store.Replica.Index()
	for range 2 {
		s.write("a")
		s.Post(root, "auth/token/create", obj{"ttl": "1h"}).Want(200)
	}
	if got := s.Store.Replica.Index(); got != applied {
		t.Errorf("the replica is at %d, want %d: a write has waited for it", got, applied)
	}
}
