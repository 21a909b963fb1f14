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
