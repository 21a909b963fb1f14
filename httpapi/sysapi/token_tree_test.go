package sysapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestForest(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, "sys/policies/acl/maker", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	parent := s.Token(obj{"policies": arr{"maker"}, "display_name": "ci"})
	for range 3 {
		s.Post(parent, "auth/token/create", obj{"ttl": "1h"}).Want(200)
	}
	other := s.Token(obj{"no_parent": true})
	accessor := func(id string) string {
		return s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
	}

	// All: the root token with its tree, and the orphan.
	a := s.Get(rootID, "sys/grove/forest").Want(200).Is("data.tokens", 6).Is("data.trees", 2).Is("mount_type", "system")
	branches := a.At("data.branches").(arr)
	if len(branches) != 6 || branches[0].(obj)["path"] != "auth/token/root" || branches[0].(obj)["expire_time"] != nil {
		t.Fatalf("branches %v, want all, the root token first", branches)
	}
	ci := branches[1].(obj)
	if ci["accessor"] != accessor(parent) || ci["parent"] != accessor(rootID) || ci["display_name"] != "token-ci" || ci["expire_time"] == nil {
		t.Errorf("the second branch is %v, want the parent of three", ci)
	}

	// One tree, and few of its branches.
	a = s.Get(rootID, "sys/grove/forest?limit=2&accessor="+accessor(parent)).Want(200).Is("data.tokens", 4).Is("data.trees", 1)
	if branches = a.At("data.branches").(arr); len(branches) != 2 || branches[0].(obj)["parent"] != "" || branches[1].(obj)["parent"] != accessor(parent) {
		t.Errorf("branches %v, want the parent as top, and one child", branches)
	}

	// The trees that revoking a path would remove. A child with that path counts with its parent.
	s.Get(rootID, "sys/grove/forest?limit=0&path=auth/token/create/").Want(200).Is("data.tokens", 5).Is("data.trees", 2).Is("data.branches", arr{})
	s.Get(rootID, "sys/grove/forest?path=auth/token/cre").Want(200).Is("data.tokens", 0).Is("data.trees", 0)
	s.Post(rootID, "auth/token/revoke", obj{"token": parent}).Want(204)
	s.Get(rootID, "sys/grove/forest?path=auth/token").Want(200).Is("data.tokens", 2).Is("data.trees", 2)

	s.Get(rootID, "sys/grove/forest?accessor=none").Refused(400, "invalid accessor")
	s.Get(rootID, "sys/grove/forest?path=a&accessor="+accessor(other)).Refused(400, "accessor and path are mutually exclusive")
	s.Get(rootID, "sys/grove/forest?limit=10001").Refused(400, "limit 10001: 0 to 10000 branches can be shown")
	s.Get(s.TokenWithPolicy(`path "sys/grove/forest" { capabilities = ["read"] }`), "sys/grove/forest").Refused(403, "permission denied")
}
