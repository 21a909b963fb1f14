package oauthapi

import (
	"encoding/json"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func TestCurrentActorIsOutermost(t *testing.T) {
	t.Parallel()
	claims := map[string]any{}
	setConstraintClaims(claims, token.Constraints{Actors: []string{"first", "current"}})
	const want = `{"act":{"sub":"current","act":{"sub":"first"}}}`
	if got, err := json.Marshal(claims); string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
