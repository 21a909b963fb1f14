package searchapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const ownLookup = "auth/token/lookup-self"

func TestLockCoversDescendantsUnlessItSaysOtherwise(t *testing.T) {
	t.Parallel()
	const otherFilter = `meta.team == "a" or role == "x"`
	for name, c := range map[string]struct {
		writes []obj
		want   int
	}{
		"by default":                       {[]obj{{}}, 403},
		"on request":                       {[]obj{{"descendants": false}}, 200},
		"a rewrite keeps the exemption":    {[]obj{{"descendants": false}, {"ttl": "1h"}}, 200},
		"a rewrite keeps the descendants":  {[]obj{{}, {"ttl": "1h"}}, 403},
		"another filter has the default":   {[]obj{{"descendants": false}, {"filter": otherFilter}}, 403},
		"a rewrite can name the exemption": {[]obj{{}, {"descendants": false}}, 200},
	} {
		t.Run(name, func(t *testing.T) {
			s := apitest.NewLockServer(t)
			child := s.ChildOf(s.TeamToken(obj{"policies": arr{"root"}}), obj{"ttl": "10m"})
			for _, body := range c.writes {
				s.LockTeam(body).Want(200)
			}
			s.Get(child, ownLookup).Want(c.want)
		})
	}
}

func TestLockThatCannotCoverDescendantsMustSaySo(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	for _, filter := range []string{
		`expires < "1h"`, `parent == "a"`, `ancestor != "a"`, `ancestor == "a" and role == "x"`,
		`accessor == "b" or ancestor == "a"`, `owner is not empty and role == "x"`,
	} {
		s.LockTeam(obj{"filter": filter}).Refused(400, "descendants=false")
		s.LockTeam(obj{"filter": filter, "descendants": false, "dry_run": true}).Want(200)
	}
}

func TestOrphansDoNotEscapeALockOfTheirAncestor(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{`ancestor == %[1]q`, `ancestor == %[1]q or accessor == %[1]q`} {
		s := apitest.NewLockServer(t)
		top := s.Token(obj{"policies": arr{"root"}})
		middle := s.ChildOf(top, nil)
		leaf := s.ChildOf(middle, nil)
		s.LockTeam(obj{"filter": fmt.Sprintf(filter, s.Get(top, ownLookup).Text("data.accessor"))}).Want(200)
		for _, id := range []string{top, middle} {
			s.Post(rootID, "auth/token/revoke-orphan", obj{"token": id}).Refused(400, "orphans would escape")
		}
		s.Get(leaf, ownLookup).Want(403)
	}
}

// newStaff returns a server at which bob of the group ops has a batch token from a login.
func newStaff(t *testing.T) (s *apitest.Server, batch, entity string) {
	s = apitest.NewLockServer(t)
	s.CreateBob("people", obj{"token_type": "batch", "token_ttl": "2h"})
	login := s.Login("people", "pw").Want(200)
	entity = login.Text("auth.entity_id")
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "bob"}).Want(204)
	ops := s.Post(rootID, "identity/group", obj{"name": "ops", "member_entity_ids": entity}).Want(200).Text("data.id")
	s.Post(rootID, "identity/group", obj{"name": "staff", "member_group_ids": ops}).Want(200)
	s.Post(rootID, "identity/group", obj{"name": "guests"}).Want(200)
	return s, login.Text("auth.client_token"), entity
}

func TestNameOfALockedOwnerStays(t *testing.T) {
	t.Parallel()
	s, batch, entity := newStaff(t)
	other := s.Post(rootID, "identity/entity", obj{"name": "amy"}).Want(200).Text("data.id")
	s.LockTeam(obj{"filter": `owner == "Bob"`}).Want(200)
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "robert"}).Refused(400, "with the ID instead")
	s.Post(rootID, "identity/entity/merge", obj{"from_entity_ids": entity, "to_entity_id": other}).Refused(400, "with the ID instead")
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "bob", "policies": "a"}).Want(204)
	s.Post(rootID, "identity/entity/id/"+other, obj{"name": "amelia"}).Want(204)

	s.LockTeam(obj{"filter": fmt.Sprintf("owner == %q", entity)}).Want(200)
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "robert"}).Want(204)
	s.Get(batch, ownLookup).Want(403)
}

func TestRevocationByFilterEndsEarlierBatchTokensForGood(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]int{
		`type == "batch"`: 403, `path == "auth/people/login/bob"`: 403, `meta.username == "bob"`: 403,
		`owner == "bob"`: 403, `group == "staff"`: 403, `created < "1m" and type == "batch"`: 403,
		`group != "guests" and type == "batch"`: 403, `group is not empty`: 403,

		`meta.username == "amy"`: 200, `group == "guests"`: 200, `expires < "90m"`: 200, `last_used > "1m"`: 200,
		`type == "service" and owner == "bob"`: 200, `locked == true`: 200,
	} {
		t.Run(filter, func(t *testing.T) {
			s, batch, entity := newStaff(t)
			s.Post(rootID, revokeByFilter, obj{"filter": filter, "dry_run": true}).Want(200)
			s.Get(batch, ownLookup).Want(200)
			s.Post(rootID, revokeByFilter, obj{"filter": filter}).Want(200)
			s.Get(batch, ownLookup).Want(want)
			s.Get(s.Login("people", "pw").Text("auth.client_token"), ownLookup).Want(200)

			// No later change of what the filter has read alters the result.
			s.Clock = s.Clock.Add(time.Hour)
			s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "robert"}).Want(204)
			s.Delete(rootID, "identity/group/name/ops").Want(204)
			s.Post(rootID, "identity/group/name/guests", obj{"member_entity_ids": entity}).Want(204)
			s.Get(batch, ownLookup).Want(want)
		})
	}
}
