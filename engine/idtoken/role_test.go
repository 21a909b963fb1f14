package idtoken

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// member is an entity in that many groups.
type member struct {
	noEntity
	groups int
}

func (m member) Groups() (ids, names []string) {
	for i := range m.groups {
		ids = append(ids, fmt.Sprintf("%036d", i))
		names = append(names, fmt.Sprintf("cn=team-%d,ou=groups,ou=engineering,dc=example,dc=com", i))
	}
	return ids, names
}

func TestClaimsHaveAllGroups(t *testing.T) {
	t.Parallel()
	r := Role{Template: `{"ids": {{identity.entity.groups.ids}}, "names": {{identity.entity.groups.names}}}`}
	claims, err := r.ClaimsWithEntity(token.Calendar{}, &token.Record{}, member{groups: 6000}, "issuer", 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	if err := json.Unmarshal(claims["names"].(json.RawMessage), &names); err != nil || len(names) != 6000 {
		t.Errorf("got %d names and the error %v, want 6000", len(names), err)
	}
}
