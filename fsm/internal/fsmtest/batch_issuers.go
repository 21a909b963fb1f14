package fsmtest

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func CopyOf(t *testing.T, m *core.Machine) *core.Machine {
	t.Helper()
	m, err := m.Freeze().Thaw()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// RestoreAt returns the state of a cluster that restores a snapshot at a time.
func RestoreAt(t *testing.T, present, snapshot *core.Machine, at token.Instant) *core.Machine {
	t.Helper()
	m, present := CopyOf(t, snapshot), CopyOf(t, present)
	present.Meta.At, present.Meta.Index = at, max(present.Meta.Index, m.Meta.Index)+1
	restore.Merge(m, present, core.Way{})
	if err := m.Check(); err != nil {
		t.Fatal(err)
	}
	return m
}

func NewClusterNamed(t *testing.T, id string, version uint32) *core.Machine {
	m := NewFixture(t).M
	m.Meta.Cluster.ClusterID, m.Meta.Version = id, version
	(&core.SetClusterVersion{Version: version}).Apply(m, nil) // binds the issuer
	return m
}
