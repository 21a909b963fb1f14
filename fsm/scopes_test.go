package fsm

import (
	"testing"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
)

func TestIsScopedLooksThroughWrappers(t *testing.T) {
	must := func(c Command, err error) Command {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	inAllWrappers := func(c Command) Command {
		wrap := new(Wrap)
		err := wrap.Around(must(NewOnce(idempotency.Key{1}, idempotency.Digest{1}, nil, c)))
		return must(NewForRequest("r", must(wrap, err)))
	}
	for name, tc := range map[string]struct {
		command Command
		want    bool
	}{
		"of a scope":                    {&DeletePolicy{}, true},
		"of the cluster":                {&PutSwitch{}, false},
		"of a scope, wrapped":           {inAllWrappers(&DeletePolicy{}), true},
		"of the cluster, wrapped":       {inAllWrappers(&PutSwitch{}), false},
		"of a scope, by batch token":    {must(NewByBatch(&BatchToken{}, &DeletePolicy{})), true},
		"of the cluster, by batch":      {must(NewByBatch(&BatchToken{}, &PutSwitch{})), false},
		"the wrapped answer of a read":  {&Wrap{}, true},
		"of a scope, as a step of undo": {must(undo.NewUndoStep(undo.Basis{Run: "run"}, nil, &PutRole{})), false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsScoped(tc.command); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}
