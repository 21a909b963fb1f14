package incidentapi_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
)

// newDirectory returns a directory in which amy and carl log in by their uid or their mail address.
func newDirectory(t *testing.T) *testservices.LDAP {
	directory := testservices.NewLDAP(t)
	for _, name := range []string{"amy", "carl"} {
		dn := "uid=" + name + ",dc=x"
		directory.Put(dn, "pw")
		for _, typed := range []string{name, name + "@example.com"} {
			directory.Find("(|(uid="+typed+")(mail="+typed+"))", ldap.NewEntry(dn, map[string][]string{"uid": {name}}))
		}
	}
	directory.Put("cn=reader", "pw")
	return directory
}

func (s *scene) enableLDAP(directory *testservices.LDAP) {
	s.Post(root, "sys/auth/ldap", obj{"type": "ldap"}).Want(204)
	s.Post(root, "auth/ldap/config", obj{
		"url": directory.URL, "binddn": "cn=reader", "bindpass": "pw", "userdn": "dc=x", "userattr": "uid",
		"userfilter": "(|(uid={{.Username}})(mail={{.Username}}))", "token_policies": "all",
	})
}

func (s *scene) logInByLDAP(name string) *apitest.Response {
	return s.Post("", "auth/ldap/login/"+name, obj{"password": "pw"})
}

// batchService returns a detached batch token, of which nothing is stored.
func (s *scene) batchService(maker string) string {
	s.Post(root, "auth/token/roles/batch", obj{"orphan": true, "token_type": "batch", "renewable": false}).Want(204)
	return tokenOf(s.Post(maker, "auth/token/create/batch", nil))
}

func TestLoginPathIncludesTheOtherNamesOfItsAccount(t *testing.T) {
	t.Parallel()
	directory := newDirectory(t)
	for _, named := range []string{"amy", "AMY", "amy@example.com"} {
		s := newScene(t)
		s.enableLDAP(directory)
		stolen := []string{tokenOf(s.logInByLDAP("amy")), tokenOf(s.logInByLDAP("amy@example.com"))}
		other := tokenOf(s.logInByLDAP("carl"))
		s.Post(root, incident+"/end", obj{"path": "auth/ldap/login/" + named}).Is("data.ended.token", 2)
		s.wantWorking(false, stolen...)
		s.wantWorking(true, other, tokenOf(s.logInByLDAP("carl@example.com")))
		s.logInByLDAP("amy").Want(403)
		s.logInByLDAP("amy@example.com").Want(403)
	}
}

func TestMailAddressWithoutAStoredLoginNeedsTheDirectory(t *testing.T) {
	t.Parallel()
	for unknown, isDown := range []bool{false, true} {
		s, directory := newScene(t), newDirectory(t)
		s.enableLDAP(directory)
		stolen := tokenOf(s.logInByLDAP("amy"))
		if isDown {
			directory.Break(func(c net.Conn) { c.Close() })
		}
		s.Post(root, incident+"/end", obj{"path": "auth/ldap/login/amy@example.com"}).Is("data.still_working", unknown)
		if s.wantWorking(isDown, stolen); !isDown {
			s.logInByLDAP("amy").Want(403)
		}
	}
}

func TestEndingNamesTheEntityOfANamesakeAtARelatedMethod(t *testing.T) {
	t.Parallel()
	directory := newDirectory(t)
	disable := func(s *scene) { s.Delete(root, "sys/auth/ldap").Want(204) }
	for name, c := range map[string]struct {
		vacate  func(*scene)
		movesTo string
	}{
		"disabled":                 {disable, "ldap"},
		"moved away":               {func(s *scene) { s.move("auth/ldap", "auth/former") }, "ldap"},
		"replaced, and then moved": {disable, "corp"},
	} {
		for field, value := range map[string]string{"owner": "%s:amy", "path": "auth/%s/login/amy"} {
			t.Run(name+", by "+field, func(t *testing.T) {
				s := newScene(t)
				s.enableLDAP(directory)
				login := tokenOf(s.logInByLDAP("amy@example.com"))
				former, stolen := s.entityOf(login), s.batchService(login)
				c.vacate(s)
				s.enableLDAP(directory)
				s.logInByLDAP("amy").Want(200)
				s.logInByLDAP("carl").Want(200)
				if c.movesTo != "ldap" {
					s.move("auth/ldap", "auth/"+c.movesTo)
				}
				s.wait(time.Second)
				source := fmt.Sprintf(value, c.movesTo)
				r := s.Post(root, incident+"/end", obj{field: source}).Is("data.still_working", 1)
				if got := fmt.Sprint(r.At("warnings")); !strings.Contains(got, former) {
					t.Errorf("got the warnings %s, want one with the entity %s", got, former)
				}
				s.Post(root, incident+"2/end", obj{field: strings.Replace(source, "amy", "carl", 1)}).Is("data.still_working", 0)
				s.Post(root, incident+"3/end", obj{"owner": former}).Want(200)
				s.wantWorking(false, stolen)
				s.Post(root, incident+"/end", nil).Is("data.still_working", 0)
			})
		}
	}
}

func TestEndingNamesTheEntityOfANamesakeAtALaterMethod(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	former := s.entityOf(s.thief)
	s.Delete(root, "sys/auth/staff").Want(204)
	s.CreateBob("staff", obj{})
	s.logInAs("bob")
	s.Post(root, incident+"/end", obj{"owner": former}).Is("data.still_working", 1)
}

func TestLoginPathIsWholeIfNoOtherMethodHadTheName(t *testing.T) {
	t.Parallel()
	s, source := newScene(t), obj{"path": "auth/staff/login/bob"}
	s.move("auth/staff", "auth/former")
	s.move("auth/former", "auth/staff")
	s.Post(root, incident, source).Want(200)
	s.Delete(root, "sys/auth/staff").Want(204)
	s.CreateBob("staff", obj{})
	s.Login("staff", "pw").Want(403)
	s.Post(root, incident+"/end", nil).Is("data.still_working", 0)
}
