package incidentapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

func (s *scene) wait(d time.Duration) { s.Clock = s.Clock.Add(d) }

func TestSinceCoversWhatAnOlderLoginHasMadeLater(t *testing.T) {
	t.Parallel()
	for field, value := range map[string]string{"method": "staff", "path": "auth/staff/login/bob"} {
		s := newScene(t)
		s.Post(root, "identity/oidc/config", obj{"issuer": "https://grove.example"})
		s.Post(root, "identity/oidc/key/k", obj{"allowed_client_ids": "*", "algorithm": "ES256"})
		s.Post(root, "identity/oidc/role/r", obj{"key": "k"})
		kept, oldJWT := []string{s.thief, s.orphan(s.thief), s.ChildOf(s.thief, nil)}, s.IdentityToken(s.thief)
		s.wait(time.Minute)
		stolen, jwt := append(s.hops(s.thief), s.Batch(s.thief, nil), s.ChildOf(s.thief, nil)), s.IdentityToken(s.thief)
		s.Post(root, incident+"/end", obj{field: value, "since": "30s"}).Is("data.still_working", 0)
		s.Post(s.thief, "auth/token/create-orphan", nil).Refused(403, "incident/leak")
		s.Post(s.thief, "sys/grove/keys/rotate", obj{"accessor": s.accessor(kept[1])}).Refused(400, "incident/leak")
		if got := s.show(obj{"incident": "leak"}).OlderLogins; len(got) != 1 || got[0].Name != s.accessor(s.thief) {
			t.Errorf("%s: got the older logins %+v, want that of bob", field, got)
		}
		s.wait(time.Second)
		s.Post(root, incident+"/release", nil).Want(200)
		s.wantWorking(true, append(kept, s.orphan(s.thief), s.Batch(s.thief, nil))...)
		s.wantWorking(false, stolen...)
		s.Post(root, "identity/oidc/introspect", obj{"token": oldJWT}).Is("active", true)
		s.Post(root, "identity/oidc/introspect", obj{"token": jwt}).Is("active", false)
	}
}

func TestIncidentOfTheEarlierReleaseKeepsItsEffectAndSaysWhatItLeaves(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.wait(time.Minute)
	source := token.Source{Method: "auth/staff", Since: token.InstantOf(s.Clock)}
	orphan := s.orphan(s.thief)
	s.Apply(&fsm.PutIncident{Name: "leak", Source: source, SourceName: "auth/staff/"})
	s.Post(root, incident+"/end", nil).Is("data.still_working", 1)
	s.wantWorking(true, orphan)
}

func TestNoAdministratorFreesASource(t *testing.T) {
	t.Parallel()
	type bob struct{ entity, alias, accessor string }
	newEntity := func(s *scene) string { return s.Post(root, "identity/entity", obj{}).Want(200).Text("data.id") }
	move := func(s *scene, from, to string) {
		s.Post(root, "sys/remount", obj{"from": "auth/" + from, "to": "auth/" + to}).Want(200)
	}
	changes := map[string]func(*scene, bob) (method string){
		"entity deleted": func(s *scene, b bob) string { s.Delete(root, "identity/entity/id/"+b.entity).Want(204); return "staff" },
		"alias deleted": func(s *scene, b bob) string {
			s.Delete(root, "identity/entity-alias/id/"+b.alias).Want(204)
			return "staff"
		},
		"alias renamed": func(s *scene, b bob) string {
			s.Post(root, "identity/entity-alias/id/"+b.alias, obj{"name": "other", "mount_accessor": b.accessor, "canonical_id": b.entity}).Want(200)
			return "staff"
		},
		"alias moved": func(s *scene, b bob) string {
			s.Post(root, "identity/entity-alias/id/"+b.alias, obj{"name": "bob", "mount_accessor": b.accessor, "canonical_id": newEntity(s)}).Want(200)
			return "staff"
		},
		"entity merged": func(s *scene, b bob) string {
			s.Post(root, "identity/entity/merge", obj{"from_entity_ids": b.entity, "to_entity_id": newEntity(s)}).Want(204)
			return "staff"
		},
		"method moved twice, and entity deleted": func(s *scene, b bob) string {
			move(s, "staff", "a")
			move(s, "a", "b")
			s.Delete(root, "identity/entity/id/"+b.entity).Want(204)
			return "b"
		},
		"method moved and replaced": func(s *scene, _ bob) string {
			move(s, "staff", "a")
			s.Delete(root, "sys/auth/a").Want(204)
			s.CreateBob("a", obj{})
			return "a"
		},
	}
	for _, source := range []obj{{"owner": "staff:bob"}, {"path": "auth/staff/login/bob"}, {"path": "auth/staff/login"}, {"method": "staff"}} {
		for name, change := range changes {
			s := newScene(t)
			e := s.Get(root, "identity/entity/id/"+s.Get(s.thief, "auth/token/lookup-self").Text("data.entity_id"))
			alias := decode[[]obj](s, e.At("data.aliases"))[0]
			s.Post(root, incident, source).Want(200)
			method := change(s, bob{e.Text("data.id"), alias["id"].(string), alias["mount_accessor"].(string)})
			for _, kind := range []string{"batch", "service"} {
				s.Post(root, "auth/"+method+"/users/bob", obj{"token_type": kind}).Want(204)
				if got := s.Login(method, "pw").Status; got != 403 {
					t.Errorf("%v, %s: the login of a %s token gets %d, want 403", source, name, kind, got)
				}
				s.Post(root, incident, obj{"reason": "a change keeps the accounts"}).Want(200)
			}
			s.Post(root, incident+"/release", nil).Want(200)
			s.Login(method, "pw").Want(200)
		}
	}
}

func TestMergeIntoABystanderContainsOnlyTheSourcesAccounts(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.CreateBob("guests", obj{})
	from, to := s.Login("staff", "pw").Text("auth.entity_id"), s.Login("guests", "pw").Text("auth.entity_id")
	s.Post(root, incident, obj{"owner": from}).Want(200)
	s.Post(root, "identity/entity/merge", obj{"from_entity_ids": from, "to_entity_id": to}).Want(204)
	s.Delete(root, "identity/entity/id/"+to).Want(204)
	s.Login("staff", "pw").Want(403)
	s.Login("guests", "pw").Want(200)
}

func TestSparedSecretIDOfAContainedOwnerLogsIn(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	spared := s.Post(root, "auth/apps/role/job/secret-id", nil)
	owner := s.logInWith(spared.Text("data.secret_id")).Text("auth.entity_id")
	s.Post(root, incident, obj{"owner": owner, "spare": spared.Text("data.secret_id_accessor")}).Want(200)
	s.logInWith(spared.Text("data.secret_id")).Want(200)
	s.logInWith(s.secretID(root)).Want(403)
}

func TestMovedPathSparesWhatAnEarlierMountHasIssuedThere(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.CreateBob("people", obj{"token_policies": "all"})
	bystander := s.orphan(tokenOf(s.Login("people", "pw")))
	s.Delete(root, "sys/auth/people").Want(204)
	s.wait(time.Second)
	s.Post(root, incident, obj{"path": "auth/staff/login"}).Want(200)
	s.Post(root, "sys/remount", obj{"from": "auth/staff", "to": "auth/people"}).Want(200)
	s.wantWorking(true, bystander)
}

func TestTokenStaysTheOnlySource(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	other := tokenOf(s.Login("staff", "pw"))
	s.Post(root, incident+"/end", obj{"token": s.thief}).Want(200)
	s.wantWorking(true, other, tokenOf(s.Login("staff", "pw")))
}

func TestEndingLiftsOnlyTheLocksOfTheSource(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	victim, laptop, lockedByVictim := tokenOf(s.Login("staff", "pw")), tokenOf(s.Login("staff", "pw")), tokenOf(s.Login("staff", "pw"))
	service := s.ChildOf(s.thief, nil)
	spare := s.accessor(service)
	lock := func(by, name, target string) {
		s.Post(by, "sys/grove/own/locks/"+name, obj{"accessor": s.accessor(target)}).Want(200)
	}
	lock(victim, "mine", lockedByVictim)
	lock(s.thief, "a", laptop)
	lock(s.thief, "b", service)
	s.wantWorking(false, laptop, service)
	s.Post(root, incident+"/end", obj{"token": s.thief, "spare": spare}).Is("data.lifted_locks", 2)
	s.wantWorking(true, victim, laptop, service)
	s.wantWorking(false, lockedByVictim)
}

func TestEndingCountsWhatStillWorks(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	source := s.renewLogin(root, 40)
	last := s.renewLogin(source, 15)
	r := s.Post(root, incident+"/end", obj{"token": source}).Want(200)
	if s.wantWorking(true, last); *decode[wire.Incident](s, r.At("data")).StillWorking == 0 {
		t.Errorf("got %v, want the undecided credentials as still working", r.Body)
	}

	s = newScene(t)
	s.logInWithCertificates() // the thief generates a root authority
	s.Post(root, incident+"/end", obj{"method": "staff"}).Is("data.still_working", 1)
}

func TestEndingKeepsALockOnWhatOnlyTheTimeSpares(t *testing.T) {
	t.Parallel()
	for field, value := range map[string]string{"method": "staff", "path": "auth/staff/login/bob", "owner": "staff:bob"} {
		s := newScene(t)
		child := s.ChildOf(s.thief, nil)
		s.wait(time.Minute)
		s.Post(tokenOf(s.Login("staff", "pw")), "sys/grove/own/locks/lost", obj{"accessor": s.accessor(s.thief)}).Want(200)
		s.Post(root, incident+"/end", obj{field: value, "since": "30s"}).Want(200)
		s.wait(time.Second)
		s.Post(root, incident+"/release", nil).Want(200)
		s.wantWorking(false, s.thief, child)
	}
}

func TestEndingCountsWhatAnOlderDetachedTokenHasMadeLater(t *testing.T) {
	t.Parallel()
	for _, spares := range []bool{false, true} {
		s := newScene(t)
		s.Post(root, "auth/token/roles/service", obj{"orphan": true}).Want(204)
		older := tokenOf(s.Post(s.thief, "auth/token/create/service", nil))
		s.wait(time.Minute)
		s.orphan(older)
		body, want := obj{"path": "auth/staff/login/bob", "since": "30s"}, 1
		if spares {
			body["spare"], want = s.accessor(older), 0
		}
		s.Post(root, incident+"/end", body).Is("data.still_working", want)
	}
}

func TestPathCoversTheSecretIDsFromBeforeAMove(t *testing.T) {
	t.Parallel()
	for path, otherRole := range map[string]int{"auth/new/role/job": 200, "auth/new": 403} {
		s := newScene(t)
		issue := func(mount, role string) obj {
			s.wait(time.Second)
			at := "auth/" + mount + "/role/" + role
			s.Post(root, at, obj{"token_policies": "all"}).Want(204)
			return obj{
				"role_id":   s.Get(root, at+"/role-id").Text("data.role_id"),
				"secret_id": s.Post(root, at+"/secret-id", nil).Text("data.secret_id"),
			}
		}
		first, other, last := issue("apps", "job"), issue("apps", "other"), issue("apps", "job")
		s.Post(root, "sys/remount", obj{"from": "auth/apps", "to": "auth/new"}).Want(200)
		s.Post(root, "sys/auth/apps", obj{"type": "approle"}).Want(204)
		bystander := issue("apps", "job")
		s.Post(root, incident+"/end", obj{"path": path}).Is("data.still_working", 0)
		s.wait(time.Second)
		s.Post(root, incident+"/release", nil).Want(200)
		for i, login := range []obj{first, last, other} {
			if works := s.Post("", "auth/new/login", login).Status == 200; works != (i == 2 && otherRole == 200) {
				t.Errorf("%s: secret ID %d logs in: %v", path, i, works)
			}
		}
		s.Post("", "auth/apps/login", bystander).Want(200)
	}
}

func TestPKIMountEndsItsCertificatesFromBeforeAMoveAndKeepsItsRoot(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.Post(root, "sys/mounts/old", obj{"type": "pki"}).Want(204)
	s.Post(root, "old/root/generate/internal", obj{"common_name": "ca", "key_type": "ec"}).Want(200)
	s.Post(root, "old/roles/any", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}).Want(200)
	s.Post(root, "old/issue/any", obj{"common_name": "web"}).Want(200)
	s.Post(root, "sys/remount", obj{"from": "old", "to": "new"}).Want(200)
	r := s.Post(root, incident+"/end", obj{"path": "new"})
	r.Is("data.ended.certificate", 1)
	r.Is("data.still_working", 0)
	s.Post(root, incident+"-2/end", obj{"path": "new", "since": "1h"}).Is("data.still_working", 1)
}

func TestOwnerCoversTheLoginsOfItsAccountFromBeforeADeletion(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"entity", "entity-alias"} {
		s := newScene(t)
		secretID, id := s.secretID(s.thief), s.Get(s.thief, "auth/token/lookup-self").Text("data.entity_id")
		s.Post(root, incident, obj{"owner": id}).Want(200)
		if kind == "entity-alias" {
			id = decode[[]obj](s, s.Get(root, "identity/entity/id/"+id).At("data.aliases"))[0]["id"].(string)
		}
		s.Delete(root, "identity/"+kind+"/id/"+id).Want(204)
		s.Post(root, incident+"/release", nil).Want(200)
		next := tokenOf(s.Login("staff", "pw"))
		s.Post(root, incident+"/end", nil).Refused(400, "name the source again")
		s.Post(root, incident+"/end", obj{"owner": "staff:bob"}).Is("data.still_working", 0)
		s.wantWorking(false, s.thief, next)
		if s.logInWith(secretID).Status == 200 {
			t.Errorf("%s: the secret ID of the earlier login works", kind)
		}
	}
}

func TestEndingIsIncompleteIfTheEarlierReleaseHasLostTheSource(t *testing.T) {
	t.Parallel()
	for _, source := range []token.Source{{Path: "auth/moved/login/bob"}, {Owners: []string{"11111111-2222-4333-8444-555555555555"}}} {
		s := newScene(t)
		s.Apply(&fsm.PutIncident{Name: "leak", Source: source, SourceName: "bob"})
		s.wait(time.Minute)
		s.Post(root, incident+"/end", nil).Is("data.still_working", 1)
	}
}
