package entity_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

func TestRewindKeepsAnEntityDisabled(t *testing.T) {
	for name, changes := range map[string]func(*fsmtest.RightsFixture){
		"an undone request enables it": func(b *fsmtest.RightsFixture) {
			b.SetDisabled(b.Amy, true)
			b.MustApply(b.ForRequest("mistake", &entity.PutEntity{Change: identity.EntityChange{ID: b.Amy, Disabled: new(false)}}))
		},
		"by the name that it had": func(b *fsmtest.RightsFixture) {
			e, _ := b.M.Identities().Entity(b.Amy)
			b.MustApply(b.ForRequest("mistake", &entity.DeleteEntities{IDs: []identity.ID{b.Amy}}))
			b.MustApply(&entity.PutEntity{Change: identity.EntityChange{ID: fsmtest.NthID(7), Create: true, Name: &e.Name, Disabled: new(true)}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewRightsFixture(t)
			rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			changes(b)
			b.Rewind(rw)
			if e, _ := b.M.Identities().Entity(b.Amy); !e.Disabled {
				t.Error("the entity is enabled")
			}
		})
	}
}

func TestSnapshotAfterARewindKeepsADeletedEntityDisabled(t *testing.T) {
	for name, tc := range map[string]struct {
		younger, enabled, gap bool
		undo                  []string
		wantAlive             bool
	}{
		"entity of the moment":            {},
		"younger entity":                  {younger: true},
		"younger entity, deletion undone": {younger: true, undo: []string{"delete"}},
		"enabling undone":                 {enabled: true, undo: []string{"enable"}},
		"in a gap":                        {gap: true},
		"enabled again":                   {enabled: true, wantAlive: true},
		"disabling undone":                {undo: []string{"disable"}, wantAlive: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewRightsFixture(t)
			h, id := b.LogIn(b.Mount, "bob")
			rw := b.MarkMoment(restore.RewindConfig{Undo: tc.undo})
			if tc.younger {
				h, id = b.LogIn(b.Mount, "eve")
			}
			saved := b.Clone()
			if tc.gap {
				b.SnapshotAndRestore()
			}
			b.MustApply(b.ForRequest("disable", &entity.PutEntity{Change: identity.EntityChange{ID: id, Disabled: new(true)}}))
			if tc.enabled {
				b.MustApply(b.ForRequest("enable", &entity.PutEntity{Change: identity.EntityChange{ID: id, Disabled: new(false)}}))
			}
			b.MustApply(b.ForRequest("delete", &entity.DeleteEntities{IDs: []identity.ID{id}}))
			if tc.gap {
				rw.Continue(b.M, false)
			}
			b.Rewind(rw)
			b.Revive(saved, 10)
			b.WantAlive(tc.wantAlive, h)
			if e, _ := b.M.Identities().Entity(id); e.Disabled == tc.wantAlive {
				t.Errorf("got disabled %v, want the opposite", e.Disabled)
			}
		})
	}
}
