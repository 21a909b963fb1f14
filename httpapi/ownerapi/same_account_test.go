package ownerapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
)

// newDirectoryServer returns a server at which amy and carl log in by their uid or their mail address.
func newDirectoryServer(t *testing.T, settings obj) *apitest.Server {
	directory := testservices.NewLDAP(t)
	directory.Put("cn=reader", "pw")
	for _, name := range []string{"amy", "carl"} {
		dn, mail := "uid="+name+",dc=x", name+"@example.com"
		directory.Put(dn, "pw")
		for _, typed := range []string{name, mail} {
			directory.Find("(|(uid="+typed+")(mail="+typed+"))",
				ldap.NewEntry(dn, map[string][]string{"uid": {name}, "mail": {mail}}))
		}
	}
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	s.Post(root, "sys/auth/ldap", obj{"type": "ldap"}).Want(204)
	s.Post(root, "auth/ldap/config", apitest.Merged(obj{
		"url": directory.URL, "binddn": "cn=reader", "bindpass": "pw", "userdn": "dc=x", "userattr": "uid",
		"userfilter": "(|(uid={{.Username}})(mail={{.Username}}))",
	}, settings))
	return s
}

func logInByLDAP(s *apitest.Server, name string) *apitest.Response {
	return s.Post("", "auth/ldap/login/"+name, obj{"password": "pw"})
}

// secondAliases has the ways in which one account gets a second alias.
var secondAliases = map[string]struct {
	settings, change obj
	secondName       string
}{
	"another login name": {obj{"username_as_alias": true}, obj{}, "amy@example.com"},
	"another userattr":   {obj{}, obj{"userattr": "mail"}, "amy"},
	"both":               {obj{}, obj{"userattr": "mail"}, "amy@example.com"},
}

func TestOffboardingNamesTheOtherEntitiesOfAnAccount(t *testing.T) {
	t.Parallel()
	for name, c := range secondAliases {
		for _, disable := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := newDirectoryServer(t, c.settings)
				first := logInByLDAP(s, "amy").Want(200).Text("auth.entity_id")
				s.Post(root, "auth/ldap/config", c.change)
				second := logInByLDAP(s, c.secondName).Want(200).Text("auth.entity_id")
				logInByLDAP(s, "carl").Want(200)

				s.Post(root, "sys/grove/entities/"+first+"/offboard", obj{"disable": disable}).Want(200).
					Is("data.other_entities", arr{second})
				s.Post(root, "sys/grove/entities/"+second+"/offboard", obj{"disable": disable}).Want(200).
					Is("data.tokens", 1).Is("data.other_entities", nil)
			})
		}
	}
}

func TestDisabledAccountGetsNoSecondEntity(t *testing.T) {
	t.Parallel()
	for name, c := range secondAliases {
		t.Run(name, func(t *testing.T) {
			s := newDirectoryServer(t, c.settings)
			amy := logInByLDAP(s, "amy").Want(200).Text("auth.entity_id")
			s.Post(root, "sys/grove/entities/"+amy+"/offboard", obj{"disable": true}).Want(200)
			s.Post(root, "auth/ldap/config", c.change)

			logInByLDAP(s, c.secondName).Refused(403, "belongs to the disabled entity "+amy)
			logInByLDAP(s, "carl").Want(200)
			s.Post(root, "identity/entity/id/"+amy, obj{"disabled": false}).Want(204)
			logInByLDAP(s, c.secondName).Want(200)
		})
	}
}

func TestAuditRecordsGiveAPersonOneClientID(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	o := openOffice(s.Server)
	s.Enable("f", s.File)
	merged, other := o.logIn("lab")
	s.Post(root, "identity/entity/merge", obj{"from_entity_ids": arr{other}, "to_entity_id": o.bob})
	if listed := fmt.Sprint(s.Get(root, "identity/search/entity").At("data.entities")); !strings.Contains(listed, other) {
		t.Errorf("got the entities %s, want the merged ID %s among them", listed, other)
	}
	for _, id := range []string{o.token, o.ChildOf(o.token, obj{"policies": "work"}), o.Batch(o.token, nil), merged} {
		s.Get(id, "auth/token/lookup-self").Want(200)
		if record, _ := s.Last(); record["request.client_id"] != o.bob {
			t.Errorf("got the client ID %v, want the entity %s", record["request.client_id"], o.bob)
		}
	}
	s.Get(root, "sys/internal/counters/activity").Refused(405, "grove operator usage")
}
