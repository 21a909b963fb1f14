package restore_test

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// A Rewind would miss the writes of a command whose outcome ignores its transaction.
func TestRewindKeepsTheTransactionsOfAllCommands(t *testing.T) {
	for _, kind := range fsmtest.Kinds() {
		c := fsmtest.Registry.NewCommand(kind)
		step := transactionOf(c)
		if step == nil {
			continue
		}
		t.Run(reflect.TypeOf(c).Elem().Name(), func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			mt := b.EnableAuthMount("a")
			b.MustApply(b.Transaction(mt, fsmtest.Put("users/amy", "1"), fsmtest.Put("users/bob", "2")))
			rw := b.MarkMoment(restore.RewindConfig{})
			b.MustApply(&core.Tick{})
			*step = *b.Transaction(mt, core.Write{Kind: core.WriteDelete, Key: "users/amy"})
			c.GoingBack(b.M).Keep(rw)
			b.Rewind(rw)
			b.WantStorage(mt, "users/bob=2")
		})
	}
}

// transactionOf returns the transaction inside of an empty command, nil if it can have none.
func transactionOf(c core.Command) *core.Transact {
	for field, v := range reflect.ValueOf(c).Elem().Fields() {
		switch field.Type {
		case reflect.TypeFor[core.Transact]():
			return v.Addr().Interface().(*core.Transact)
		case reflect.TypeFor[*core.Transact]():
			v.Set(reflect.ValueOf(new(core.Transact)))
			return v.Interface().(*core.Transact)
		}
	}
	t, _ := c.(*core.Transact)
	return t
}
