package reference

import "github.com/tokengrove/grove/engine/enginetest"

func prepareOwners(l *lab) {
	l.mount("auth/staff", "userpass")
	l.asRoot("POST auth/staff/users/dana", object{"password_hash": enginetest.CheapHash("pw"), "token_ttl": "1h"})
	entity := l.asRoot("POST auth/staff/login/dana", object{"password": "pw"}).at("auth", "entity_id")
	l.asRoot("POST identity/entity/id/"+entity, object{"name": "dana"})
	l.asRoot("POST identity/group/name/support", object{"member_entity_ids": []string{entity}, "policies": []string{"web"}})
	l.undo("DELETE identity/entity/id/"+entity, nil)
	l.undo("DELETE identity/group/name/support", nil)
	l.values["<ID of an entity with a token>"] = func() string { return entity }
}
