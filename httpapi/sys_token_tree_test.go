package httpapi

import (
	"testing"
)

func TestForest(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.put(rootID, "sys/policies/acl/maker", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).want(204)
	parent := s.token(obj{"policies": arr{"maker"}, "display_name": "ci"})
	for range 3 {
		s.post(parent, "auth/token/create", obj{"ttl": "1h"}).want(200)
	}
	other := s.token(obj{"no_parent": true})
	accessor := func(id string) string {
		return s.post(rootID, "auth/token/lookup", obj{"token": id}).text("data.accessor")
	}

	// All: the root token with its tree, and the orphan.
	a := s.get(rootID, "sys/grove/forest").want(200).is("data.tokens", 6).is("data.trees", 2).is("mount_type", "system")
	branches := a.at("data.branches").(arr)
	if len(branches) != 6 || branches[0].(obj)["path"] != "auth/token/root" || branches[0].(obj)["expire_time"] != nil {
		t.Fatalf("branches %v, want all, the root token first", branches)
	}
	ci := branches[1].(obj)
	if ci["accessor"] != accessor(parent) || ci["parent"] != accessor(rootID) || ci["display_name"] != "token-ci" || ci["expire_time"] == nil {
		t.Errorf("the second branch is %v, want the parent of three", ci)
	}

	// One tree, and few of its branches.
	a = s.get(rootID, "sys/grove/forest?limit=2&accessor="+accessor(parent)).want(200).is("data.tokens", 4).is("data.trees", 1)
	if branches = a.at("data.branches").(arr); len(branches) != 2 || branches[0].(obj)["parent"] != "" || branches[1].(obj)["parent"] != accessor(parent) {
		t.Errorf("branches %v, want the parent as top, and one child", branches)
	}

	// The trees that revoking a path would remove. A child with that path counts with its parent.
	s.get(rootID, "sys/grove/forest?limit=0&path=auth/token/create/").want(200).is("data.tokens", 5).is("data.trees", 2).is("data.branches", arr{})
	s.get(rootID, "sys/grove/forest?path=auth/token/cre").want(200).is("data.tokens", 0).is("data.trees", 0)
	s.post(rootID, "auth/token/revoke", obj{"token": parent}).want(204)
	s.get(rootID, "sys/grove/forest?path=auth/token").want(200).is("data.tokens", 2).is("data.trees", 2)

	s.get(rootID, "sys/grove/forest?accessor=none").refused(400, "invalid accessor")
	s.get(rootID, "sys/grove/forest?path=a&accessor="+accessor(other)).refused(400, "accessor and path are mutually exclusive")
	s.get(rootID, "sys/grove/forest?limit=10001").refused(400, "limit 10001: 0 to 10000 branches can be shown")
	s.get(s.tokenWithPolicy(`path "sys/grove/forest" { capabilities = ["read"] }`), "sys/grove/forest").refused(403, "permission denied")
}
