package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestTheListTellsAnIncompleteUndoFromACompleteOne(t *testing.T) {
	m := newUserpassMount(t)
	amy := m.write("login/amy", userPassword).Text("auth.entity_id")
	wantListed := func(id, state string) {
		t.Helper()
		if got := fmt.Sprint(m.Get(apitest.RootID, "sys/grove/undo?search="+id).At("data.requests")); !strings.Contains(got, "undo:"+state) {
			t.Errorf("got %s, want the state %s", got, state)
		}
	}
	id := m.mistake("DELETE", "identity/entity/id/"+amy, nil)
	wantListed(id, "available")
	m.undo(id)
	wantListed(id, "undone")
	m.write("login/amy", userPassword).Is("auth.entity_id", amy)

	for _, disabling := range []struct {
		path string
		body obj
	}{{"sys/grove/entities/%s/offboard", obj{"disable": true}}, {"identity/entity/id/%s", obj{"disabled": true}}} {
		amy = m.write("login/amy", userPassword).Text("auth.entity_id")
		id = m.mistake("DELETE", "identity/entity/id/"+amy, nil)
		m.Post(apitest.RootID, fmt.Sprintf(disabling.path, amy), disabling.body).Want(400)
		m.undo(id)
		wantListed(id, "incomplete")
		m.Get(apitest.RootID, "identity/entity/id/"+amy).Is("data.disabled", true)
		m.Post(apitest.RootID, "identity/entity/id/"+amy, obj{"disabled": false}).Want(204)
		m.undo(id)
		wantListed(id, "undone")
	}
}

func TestAChangeThatMissesADeletedEntityMakesItReturnDisabled(t *testing.T) {
	m := newUserpassMount(t)
	amy := m.write("login/amy", userPassword).Text("auth.entity_id")
	entity := "identity/entity/id/" + amy
	for _, c := range []struct {
		path     string
		body     obj
		status   int
		disabled bool
	}{
		{"identity/lookup/entity", obj{"name": "amy"}, 204, false},
		{"identity/lookup/entity", obj{"name": "bob", "for_change": true}, 204, false},
		{"identity/lookup/entity", obj{"name": "amy", "for_change": true}, 204, true},
		{entity, obj{"disabled": false}, 400, false},
		{entity, obj{"policies": "deny-all"}, 400, true},
		{"identity/group", obj{"name": "contractors", "member_entity_ids": amy}, 400, true},
		{"identity/mfa/login-enforcement/e", obj{"mfa_method_ids": "m", "identity_entity_ids": amy}, 400, true},
		{"sys/grove/incidents/i/end", obj{"owner": "bob"}, 400, false},
		{"sys/grove/incidents/i/end", obj{"owner": "amy"}, 400, true},
	} {
		m.Post(apitest.RootID, entity, obj{"name": "amy", "disabled": false}).Want(204)
		id := m.mistake("DELETE", entity, nil)
		m.Post(apitest.RootID, c.path, c.body).Want(c.status)
		m.undo(id)
		m.Get(apitest.RootID, entity).Is("data.disabled", c.disabled)
	}
}

func TestALogoutHoldsAfterTheUndoOfAnEntity(t *testing.T) {
	m := newUserpassMount(t)
	leaving, staying := m.write("login/amy", userPassword), m.write("login/amy", userPassword)
	id := m.mistake("DELETE", "identity/entity/id/"+leaving.Text("auth.entity_id"), nil)
	m.Post(leaving.Text("auth.client_token"), "auth/token/revoke-self", nil).Want(403)
	m.undo(id)
	m.Get(leaving.Text("auth.client_token"), "auth/token/lookup-self").Want(403)
	m.Get(staying.Text("auth.client_token"), "auth/token/lookup-self").Want(200)
}
