package incidentapi_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
)

func (s *scene) entityOf(id string) string {
	return s.Get(id, "auth/token/lookup-self").Want(200).Text("data.entity_id")
}

func (s *scene) aliasOf(entity string) obj {
	return decode[[]obj](s, s.Get(root, "identity/entity/id/"+entity).At("data.aliases"))[0]
}

func (s *scene) deleteEntity(id string) {
	s.Delete(root, "identity/entity/id/"+id).Want(204)
	s.wait(time.Second)
}

func (s *scene) move(from, to string) {
	s.wait(time.Second)
	s.Post(root, "sys/remount", obj{"from": from, "to": to}).Want(200)
	s.wait(time.Second)
}

// service returns a detached token, which outlasts the entity and the login of its maker.
func (s *scene) service(maker string) string {
	s.Post(root, "auth/token/roles/service", obj{"orphan": true}).Want(204)
	return tokenOf(s.Post(maker, "auth/token/create/service", nil))
}

func (s *scene) logInAs(name string) string {
	s.Post(root, "auth/staff/users/"+name, obj{"password": "pw", "token_policies": "all"}).Want(204)
	return tokenOf(s.Post("", "auth/staff/login/"+name, obj{"password": "pw"}))
}

// logInWithRevokedCertificate returns the token of a login with a certificate of the mount old, which it then revokes.
func (s *scene) logInWithRevokedCertificate() string {
	s.Post(root, "sys/mounts/old", obj{"type": "pki"}).Want(204)
	ca := s.Post(root, "old/root/generate/internal", obj{"common_name": "ca", "key_type": "ec"}).Text("data.certificate")
	s.Post(root, "old/roles/any", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}).Want(200)
	s.Post(root, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(root, "auth/cert/certs/all", obj{"certificate": ca}).Want(204)
	issued := s.Post(root, "old/issue/any", obj{"common_name": "web"}).Want(200)
	block, _ := pem.Decode([]byte(issued.Text("data.certificate")))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		s.Fatal(err)
	}
	s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
	login := tokenOf(s.Post("", "auth/cert/login", nil))
	s.Post(root, "old/revoke", obj{"serial_number": issued.Text("data.serial_number")}).Want(200)
	return login
}

func TestOwnerCoversItsAccountsUnderEveryFormerEntity(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(s *scene, entity string){
		"entity deleted": (*scene).deleteEntity,
		"alias deleted": func(s *scene, entity string) {
			s.Delete(root, "identity/entity-alias/id/"+s.aliasOf(entity)["id"].(string)).Want(204)
		},
		"alias moved": func(s *scene, entity string) {
			a := s.aliasOf(entity)
			a["canonical_id"] = s.Post(root, "identity/entity", obj{}).Text("data.id")
			s.Post(root, "identity/entity-alias/id/"+a["id"].(string), obj{
				"name": a["name"], "mount_accessor": a["mount_accessor"], "canonical_id": a["canonical_id"],
			}).Want(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			secretID := s.secretID(root)
			var stolen []string
			for range 2 {
				login := tokenOf(s.logInWith(secretID))
				stolen = append(stolen, s.service(login))
				lose(s, s.entityOf(login))
			}
			bystander := s.service(s.thief)
			s.deleteEntity(s.entityOf(s.thief))
			s.Post(root, incident+"/end", obj{"owner": s.entityOf(tokenOf(s.logInWith(secretID)))}).Is("data.still_working", 0)
			s.wantWorking(false, stolen...)
			s.wantWorking(true, bystander)
		})
	}
}

func TestAccountIncludesItsFormerNames(t *testing.T) {
	t.Parallel()
	for field, value := range map[string]string{"owner": "staff:robert", "path": "auth/staff/login/robert"} {
		s := newScene(t)
		first := s.service(s.thief)
		s.deleteEntity(s.entityOf(s.thief))
		login := s.logInAs("bob")
		second, entity := s.service(login), s.entityOf(login)
		a := s.aliasOf(entity)
		s.Post(root, "identity/entity-alias/id/"+a["id"].(string),
			obj{"name": "robert", "mount_accessor": a["mount_accessor"], "canonical_id": entity}).Want(200)
		s.deleteEntity(entity)
		nextBob := s.logInAs("bob")
		bystander := s.service(nextBob)
		s.deleteEntity(s.entityOf(nextBob))
		s.logInAs("robert")
		undecided := map[string]int{"owner": 3} // the account, the service and the refused login of the next bob
		s.Post(root, incident+"/end", obj{field: value}).Is("data.still_working", undecided[field])
		s.wantWorking(false, first, second)
		s.wantWorking(true, bystander, s.logInAs("bob"))
	}
}

func TestOtherAccountOfADeletedEntityEndsOnlyIfThatEntityIsNamed(t *testing.T) {
	t.Parallel()
	for _, byFormerID := range []bool{false, true} {
		s := newScene(t)
		secretID, entity := s.secretID(root), s.entityOf(s.thief)
		login := tokenOf(s.logInWith(secretID))
		s.Post(root, "identity/entity/merge", obj{"from_entity_ids": s.entityOf(login), "to_entity_id": entity}).Want(204)
		before := s.service(login)
		s.deleteEntity(entity)
		after, owner, undecided, status := tokenOf(s.logInWith(secretID)), entity, 0, 403
		if !byFormerID {
			owner, undecided, status = s.entityOf(s.logInAs("bob")), 2, 200 // the other account and its login
		}
		s.Post(root, incident+"/end", obj{"owner": owner}).Is("data.still_working", undecided)
		s.wantWorking(false, before)
		s.wantWorking(!byFormerID, after)
		s.logInWith(secretID).Want(status)
		s.Login("staff", "pw").Want(403)
	}
}

func TestAccountThatHasLeftTheOwnerIsRefusedOrUndecided(t *testing.T) {
	t.Parallel()
	for _, loggedInAgain := range []bool{false, true} {
		s := newScene(t)
		entity, before := s.entityOf(s.thief), s.service(s.thief)
		s.Delete(root, "identity/entity-alias/id/"+s.aliasOf(entity)["id"].(string)).Want(204)
		var after []string
		status, undecided := 403, 0
		if loggedInAgain {
			login := s.logInAs("bob")
			after, status, undecided = []string{login, s.service(login)}, 200, 3 // both, and the account
		}
		s.Post(root, incident+"/end", obj{"owner": entity}).Is("data.still_working", undecided)
		s.wantWorking(false, before)
		s.wantWorking(true, after...)
		s.Login("staff", "pw").Want(status)
	}
}

func TestTokenWhoseEntityAliasHasMovedIsUndecided(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.Post(root, "auth/token/roles/jobs", obj{"orphan": true, "allowed_entity_aliases": "*", "allowed_policies": "all"}).Want(204)
	job := tokenOf(s.Post(root, "auth/token/create/jobs", obj{"entity_alias": "job"}))
	s.service(job)
	s.Post(root, "auth/token/create/jobs", obj{"entity_alias": "bystander"}).Want(200)
	a, owner := s.aliasOf(s.entityOf(job)), s.Post(root, "identity/entity", obj{}).Text("data.id")
	s.Post(root, "identity/entity-alias/id/"+a["id"].(string),
		obj{"name": "job", "mount_accessor": a["mount_accessor"], "canonical_id": owner}).Want(200)
	s.Post(root, incident+"/end", obj{"owner": owner}).Is("data.still_working", 2)
}

func TestOwnerSparesAndReportsItsNamesakeAtAMovedMethod(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	bystander := s.service(s.thief)
	s.move("auth/staff", "auth/old")
	s.Post(root, "sys/auth/staff", obj{"type": "userpass"}).Want(204)
	s.Post(root, incident+"/end", obj{"owner": s.entityOf(s.logInAs("bob"))}).Is("data.still_working", 1)
	s.wantWorking(true, bystander, tokenOf(s.Login("old", "pw")))
}

func TestMethodCoversAnEarlierOneThatHadMovedToItsPath(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	stolen := s.service(s.thief)
	s.move("auth/staff", "auth/new")
	s.Delete(root, "sys/auth/new").Want(204)
	s.Post(root, "sys/auth/new", obj{"type": "userpass"}).Want(204)
	s.Post(root, incident+"/end", obj{"method": "new"}).Is("data.still_working", 0)
	s.wantWorking(false, stolen)
}

func TestLoginOfAnEntityThatLeftNoHistoryIsUndecided(t *testing.T) {
	t.Parallel()
	s := newOldScene(t)
	secretID := s.secretID(root)
	login := tokenOf(s.logInWith(secretID))
	service := s.service(login)
	s.deleteEntity(s.entityOf(login))
	s.RaiseClusterVersion()
	source := obj{"owner": s.entityOf(tokenOf(s.logInWith(secretID)))}
	if got := s.show(source).Undecided; len(got) == 0 {
		t.Error("got no undecided credential, want the service")
	}
	s.Post(root, incident+"/end", source).Is("data.still_working", 2) // with the refused login
	s.Post(root, incident+"-2/end", obj{"owner": "staff:bob"}).Is("data.still_working", 0)
	s.wantWorking(true, service)
}

func TestPathCoversTheDescendantsOfEndedSecretIDsFromBeforeAMove(t *testing.T) {
	t.Parallel()
	for _, newScene := range []func(*testing.T) *scene{newScene, newOldScene} {
		s := newScene(t)
		issue := func() string {
			s.Post(root, "auth/apps/role/job", obj{"token_policies": "all", "secret_id_num_uses": 1, "role_id": s.roleID}).Want(204)
			return s.service(tokenOf(s.logInWith(s.secretID(root))))
		}
		stolen := issue()
		s.move("auth/apps", "auth/between")
		s.move("auth/between", "auth/new")
		s.Post(root, "sys/auth/apps", obj{"type": "approle"}).Want(204)
		bystander := issue()
		s.RaiseClusterVersion()
		s.Post(root, incident+"/end", obj{"path": "auth/new/role/job"}).Is("data.still_working", 0)
		s.wantWorking(false, stolen)
		s.wantWorking(true, bystander)
	}
}

func TestPathCoversTheLoginsOfEndedCertificatesFromBeforeAMoveOrSaysSo(t *testing.T) {
	t.Parallel()
	for undecided, newScene := range []func(*testing.T) *scene{newScene, newOldScene} {
		s := newScene(t)
		login := s.logInWithRevokedCertificate()
		s.move("old", "new")
		s.RaiseClusterVersion()
		s.Post(root, incident+"/end", obj{"path": "new"}).Is("data.still_working", undecided)
		s.wantWorking(undecided > 0, login)
	}
}

func TestSinceCoversWhatAnOlderChildHasMadeLater(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"method", "path", "owner", "token"} {
		s := newScene(t)
		source := map[string]string{"method": "staff", "path": "auth/staff/login/bob", "owner": "staff:bob", "token": s.thief}
		older := s.ChildOf(s.ChildOf(s.thief, nil), nil)
		service := s.service(older)
		s.wait(time.Minute)
		stolen := []string{s.service(older), s.ChildOf(older, nil), s.Batch(older, nil)}
		s.Post(root, incident+"/end", obj{field: source[field], "since": "30s"}).Is("data.still_working", 0)
		s.wantWorking(false, stolen...)
		s.Post(older, "auth/token/create", nil).Want(403)
		s.wait(time.Second)
		s.Post(root, incident+"/release", nil).Want(200)
		s.wantWorking(false, stolen...)
		if s.wantWorking(true, service); field != "owner" {
			s.wantWorking(true, older, s.ChildOf(older, nil))
		}
	}
}

func TestEndingKeepsTheLockOfALoginThatMayBeTheVictims(t *testing.T) {
	t.Parallel()
	for field, value := range map[string]string{"method": "staff", "path": "auth/staff/login/bob"} {
		s := newScene(t)
		s.CreateBob("guests", obj{})
		laptop := tokenOf(s.Login("guests", "pw"))
		s.Post(root, "identity/entity/merge", obj{"from_entity_ids": s.entityOf(laptop), "to_entity_id": s.entityOf(s.thief)}).Want(204)
		s.Post(tokenOf(s.Login("staff", "pw")), "sys/grove/own/locks/lost", obj{"accessor": s.accessor(laptop)}).Want(200)
		r := s.Post(root, incident+"/end", obj{field: value}).Want(200)
		if s.wantWorking(false, laptop); len(decode[[]string](s, r.At("warnings"))) != 1 {
			t.Errorf("%s: got the warnings %v, want one about the lock", field, r.At("warnings"))
		}
	}
}

func TestIncidentOfTheEarlierReleaseRegainsItsSource(t *testing.T) {
	for name, free := range map[string]func(*scene) (method string){
		"owner": func(s *scene) string {
			entity := s.entityOf(s.thief)
			s.Post(root, incident, obj{"owner": entity}).Want(200)
			s.deleteEntity(entity)
			return "staff"
		},
		"path": func(s *scene) string {
			s.service(s.thief)
			s.Post(root, incident, obj{"path": "auth/staff/login/bob"}).Want(200)
			s.move("auth/staff", "auth/people")
			return "people"
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newOldScene(t)
				method := free(s)
				freed := tokenOf(s.Login(method, "pw"))
				s.Apply(&fsm.SetClusterVersion{Version: fsm.WholeIncidentVersion})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				s.Handler.(httpapi.Handler).FinishEndings(ctx)
				s.wantWorking(false, freed)
				s.Login(method, "pw").Want(403)
				s.Post(root, incident+"/release", nil).Want(200)
				s.wantWorking(true, freed)
			})
		})
	}
}

func TestEndingReportsAFormerAccountWithoutStoredCredentials(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		afterwards func(s *scene, login string)
		want       int
	}{
		"between logins":  {func(s *scene, login string) { s.Post(login, "auth/token/revoke-self", nil).Want(204) }, 1},
		"method disabled": {func(s *scene, login string) { s.service(login); s.Delete(root, "sys/auth/staff").Want(204) }, 1},
		"ended by another incident": {func(s *scene, login string) {
			s.Post(root, incident+"2/end", obj{"owner": s.entityOf(login)}).Want(200)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			owner := s.entityOf(s.thief)
			s.Delete(root, "identity/entity-alias/id/"+s.aliasOf(owner)["id"].(string)).Want(204)
			s.wait(time.Second)
			c.afterwards(s, tokenOf(s.Login("staff", "pw")))
			s.Post(root, incident+"/end", obj{"owner": owner}).Is("data.still_working", c.want)
		})
	}
}

func TestEndingReportsAnEntityThatWasMergedAfterTheContainment(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	owner, other := s.entityOf(s.thief), tokenOf(s.logInWith(s.secretID(root)))
	s.Post(root, incident, obj{"owner": owner}).Want(200)
	s.wait(time.Second)
	s.Post(root, "identity/entity/merge", obj{"from_entity_ids": s.entityOf(other), "to_entity_id": owner}).Want(204)
	s.Post(root, incident+"/end", nil).Is("data.still_working", 1)
	s.Post(root, incident+"2/end", obj{"owner": owner}).Is("data.still_working", 0)
	s.wantWorking(false, other)
}

func TestEndingReportsAnAccountThatCameFromAnotherEntityAtADisabledMethod(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	service := s.service(s.thief)
	s.Delete(root, "identity/entity-alias/id/"+s.aliasOf(s.entityOf(s.thief))["id"].(string)).Want(204)
	owner := s.entityOf(s.logInAs("bob"))
	s.Delete(root, "sys/auth/staff").Want(204)
	s.Post(root, incident+"/end", obj{"owner": owner}).Is("data.still_working", 1)
	s.wait(time.Second)
	s.Post(root, incident+"2/end", obj{"path": "auth/staff/login/bob"}).Is("data.still_working", 0)
	s.wantWorking(false, service)
}

func TestEndingReportsALoginPathThatAMethodHasLeftBeforeTheHistory(t *testing.T) {
	t.Parallel()
	s := newOldScene(t)
	s.service(s.logInAs("robert"))
	s.move("auth/staff", "auth/former")
	s.CreateBob("staff", obj{})
	s.RaiseClusterVersion()
	s.Post(root, incident+"/end", obj{"path": "auth/staff/login/amy"}).Is("data.still_working", 1)
}
