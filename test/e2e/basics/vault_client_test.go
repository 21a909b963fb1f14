package basics

import (
	"errors"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

func refused(err error) bool {
	var re *api.ResponseError
	return errors.As(err, &re) && re.StatusCode == 403
}

// TestLifeOfATree uses Vault's client on three nodes. A write that one node acknowledged is visible
// on the others at the next request.
func TestLifeOfATree(t *testing.T) {
	t.Parallel()
	cl := e2etest.Start(t, 3)
	a, b, c := cl.Nodes[0].URL, cl.Nodes[1].URL, cl.Nodes[2].URL

	parent, err := e2etest.VaultClient(t, a, cl.Root).Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"root"}, TTL: "1h"})
	if err != nil {
		t.Fatal("create parent on A: ", err)
	}
	child, err := e2etest.VaultClient(t, b, parent.Auth.ClientToken).Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}, TTL: "30m"})
	if err != nil {
		t.Fatal("create child on B: ", err)
	}
	three, err := e2etest.VaultClient(t, c, parent.Auth.ClientToken).Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}, TTL: "30m", NumUses: 3})
	if err != nil {
		t.Fatal("create a 3-use token on C: ", err)
	}
	for i, addr := range []string{a, b, c} {
		s, err := e2etest.VaultClient(t, addr, three.Auth.ClientToken).Auth().Token().LookupSelf()
		if err != nil {
			t.Fatalf("use %d: %v", i+1, err)
		}
		if left := s.Data["num_uses"].(interface{ String() string }).String(); left != []string{"2", "1", "0"}[i] {
			t.Errorf("use %d leaves %s", i+1, left)
		}
	}
	for _, addr := range []string{a, b, c} {
		if _, err := e2etest.VaultClient(t, addr, three.Auth.ClientToken).Auth().Token().LookupSelf(); !refused(err) {
			t.Errorf("fourth use on %s: %v, want 403", addr, err)
		}
	}
	if err := e2etest.VaultClient(t, c, cl.Root).Auth().Token().RevokeTree(parent.Auth.ClientToken); err != nil {
		t.Fatal("revoke on C: ", err)
	}
	if _, err := e2etest.VaultClient(t, a, child.Auth.ClientToken).Auth().Token().LookupSelf(); !refused(err) {
		t.Errorf("child on A after its parent was revoked on C: %v, want 403", err)
	}
	if _, err := e2etest.VaultClient(t, b, parent.Auth.ClientToken).Auth().Token().LookupSelf(); !refused(err) {
		t.Errorf("parent on B: %v, want 403", err)
	}
}
