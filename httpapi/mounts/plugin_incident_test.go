package mounts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// wantUsedMounts compares the mounts that an incident of a source names, in its list and in its text.
func (s *pluginServer) wantUsedMounts(source obj, want ...string) {
	s.Helper()
	found := s.Post(rootID, "sys/grove/descendants", source).Want(200)
	var got []string
	for _, entry := range found.At("data.plugin_mounts").(arr) {
		mt := entry.(obj)
		name := mt["path"].(string)
		if mt["disabled"] == true {
			name += " (disabled)"
		}
		if got = append(got, name); mt["certain"] != true {
			s.Errorf("%v: got the undecided mount %v", source, mt)
		}
	}
	text := "mounts of plugins: " + strings.Join(want, ", ") + "."
	if !slices.Equal(got, want) || strings.Contains(found.Raw, text) != (len(want) > 0) {
		s.Errorf("%v: got the mounts %q and %v, want %q", source, got, found.At("data.beyond_reach"), want)
	}
}

func TestIncidentNamesThePluginMountsOfItsSource(t *testing.T) {
	s := newPluginServer(t)
	addNamespaces(s.Server)
	s.Post(rootID, redAllowance, obj{"plugins": "secret/example"}).Want(200)
	s.Post(rootID, "red/sys/mounts/p", obj{"type": "example"}).Want(204)
	s.Post(rootID, "sys/mounts/denied", obj{"type": "example"}).Want(204)
	s.Post(rootID, "sys/policies/acl/user", obj{"policy": allOfPlugin + `
		path "red/p/*" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	login := func(name string) *apitest.Response {
		s.Post(rootID, "auth/p/users/"+name, obj{"password": "pw", "policies": "user"}).Want(204)
		return s.Post("", "auth/p/login/"+name, obj{"password": "pw"}).Want(200)
	}
	amy, bob := login("amy"), login("bob")
	stolen := amy.Text("auth.client_token")
	batch := s.Post(stolen, "auth/token/create", obj{"type": "batch"}).Want(200).Text("auth.client_token")
	s.Get(batch, "p/config").Want(200)
	s.Get(stolen, "red/p/echo").Want(200)
	s.Get(stolen, "denied/echo").Want(403)
	s.wantUsedMounts(obj{"token": batch}, "p/")

	s.Post(rootID, "auth/token/revoke", obj{"token": stolen}).Want(204)
	for field, value := range map[string]string{
		"accessor": amy.Text("auth.accessor"), "owner": amy.Text("auth.entity_id"), "path": "auth/p/login/amy", "method": "p",
	} {
		s.wantUsedMounts(obj{field: value}, "p/", "red/p/")
	}
	s.wantUsedMounts(obj{"accessor": bob.Text("auth.accessor")})
	s.wantUsedMounts(obj{"path": "auth/p/login/bob"})

	s.Post(rootID, "sys/remount", obj{"from": "p", "to": "q"}).Want(200)
	s.Delete(rootID, "red/sys/mounts/p").Want(204)
	s.Post(rootID, "red/sys/mounts/p", obj{"type": "example"}).Want(204)
	s.wantUsedMounts(obj{"method": "p"}, "q/", "red/p/ (disabled)")
	s.Post(rootID, "sys/grove/incidents/theft/end", obj{"method": "p"}).Want(200).Is("data.still_working", 0).Warns(
		"what these mounts of plugins have given the source without a lease still works: q/, red/p/ (disabled)")
}

func TestMountWithAFullListOfIntentsServesAndCounts(t *testing.T) {
	s := newPluginServer(t)
	uuid := s.Get(rootID, "sys/mounts/p").Want(200).Text("data.uuid")
	lose := func(n int, method string) {
		origin := token.Trail{{token.NewStep(token.LoginStep, 1, 1, "auth/"+method+"/login")}}.Pack()
		for i := range n {
			call := fsm.PluginCall{ID: fmt.Sprint("p/creds/", method, "/", i), Origin: origin}
			s.Apply(&fsm.BeginPluginCall{Caller: fsm.Caller{Epoch: s.Store.Leader.Epoch()}, Mount: "p/", UUID: uuid, Call: call})
			s.Apply(&fsm.EndPluginCall{Mount: uuid, ID: call.ID, Outcome: fsm.CallLost})
		}
	}
	for _, method := range []string{"early", "late", "other"} {
		s.Post(rootID, "sys/auth/"+method, obj{"type": "userpass"}).Want(204)
	}
	lose(fsm.MaxPluginIntents, "early")
	lose(3, "late")
	const total = fsm.MaxPluginIntents + 3
	s.Get(rootID, "p/creds/r").Want(200).Is("renewable", true)

	list := s.Get(rootID, "sys/grove/plugin-intents?mount=p&limit=1").Want(200).Is("data.total", total)
	if got := list.At("data.unlisted").(arr); len(got) != 1 || fmt.Sprint(got[0].(obj)["count"]) != "3" {
		t.Errorf("got the counts %v, want 3 of one mount", got)
	}
	for path, want := range map[string]string{
		"sys/grove/plugin-mounts":       fmt.Sprint(`"unanswered_intents":`, total),
		"sys/grove/diagnose":            fmt.Sprintf("unanswered (%d)", total),
		"sys/metrics?format=prometheus": fmt.Sprint("grove_plugin_unanswered_intents ", total),
	} {
		if got := s.Get(rootID, path).Want(200).Raw; !strings.Contains(got, want) {
			t.Errorf("%s lacks %s: %s", path, want, got)
		}
	}
	if got := s.Post(rootID, "sys/grove/descendants", obj{"method": "late"}).Want(200).Raw; !strings.Contains(got, "3 at p/") {
		t.Errorf("the incident lacks the count: %s", got)
	}
	s.Post(rootID, "sys/grove/incidents/late/end", obj{"method": "late"}).Want(200).Is("data.still_working", 3)
	s.Post(rootID, "sys/grove/incidents/other/end", obj{"method": "other"}).Want(200).Is("data.still_working", 0)

	s.Post(rootID, "sys/grove/plugin-intents/dismiss", obj{"ids": "p/creds/early/0"}).Want(200).Is("data.dismissed", 1)
	s.Post(rootID, "sys/grove/plugin-intents/dismiss", obj{"mount": "auth/p"}).Want(200).Is("data.dismissed", 0)
	s.Post(rootID, "sys/grove/plugin-intents/dismiss", obj{"mount": "p"}).Want(200).Is("data.dismissed", total-1)
	s.Get(rootID, "sys/grove/plugin-intents").Is("data.total", 0).Is("data.unlisted", arr{})
	s.Post(rootID, "sys/grove/incidents/late/end", nil).Want(200).Is("data.still_working", 0)
}

func TestIncidentNamesTheLoginPluginThatItsSourceHasRead(t *testing.T) {
	s := newPluginServer(t)
	s.Post(rootID, "auth/p/data/role-id", obj{"value": "v"}).Want(204)
	reader := s.TokenWithPolicy(`path "auth/p/*" { capabilities = ["read", "list"] }`)
	s.List(reader, "auth/p/data").Want(200)
	s.wantUsedMounts(obj{"token": reader})
	s.Get(reader, "auth/p/data/role-id").Want(200).Is("data.value", "v")
	s.wantUsedMounts(obj{"token": reader}, "auth/p/")
}
