package approle

import (
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

func TestDestroyedCustomSecretIDReturnsOnlyAsAReplacement(t *testing.T) {
	const operator, setUp token.StepID = 1, 2
	for name, c := range map[string]struct {
		route     string
		destroyer token.StepID
		returns   bool
	}{
		"another token has destroyed its accessor": {"secret-id-accessor/destroy", operator, false},
		"another token has destroyed its value":    {"secret-id/destroy", operator, false},
		"the same token has destroyed its value":   {"secret-id/destroy", setUp, false},
		"Terraform replaces it":                    {"secret-id-accessor/destroy", setUp, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, caller := newTestMount(t), setUp
			w.Makers = func(token.StepKind) (token.Trail, error) {
				return token.Trail{{{Kind: token.RootStep, ID: caller}}}, nil
			}
			custom := func() values { return values{"secret_id": "chosen"} }
			w.createRole(values{})
			accessor := w.Write("role/r/custom-secret-id", custom())["secret_id_accessor"]
			caller = c.destroyer
			if c.route == "secret-id/destroy" {
				w.Write("role/r/"+c.route, custom())
			} else {
				w.Write("role/r/"+c.route, values{"secret_id_accessor": accessor})
			}
			caller = setUp
			if !c.returns {
				w.Refused(fsm.Invalid, "was destroyed", engine.Write, "role/r/custom-secret-id", custom())
				w.Must(engine.Delete, "role/r", nil)
				w.createRole(values{})
			}
			w.Write("role/r/custom-secret-id", custom())
			w.login("rid", "chosen")
			if n := w.Keys("ended/"); n != 0 {
				t.Errorf("got %d marks of destroyed secret IDs, want none", n)
			}
		})
	}
}
