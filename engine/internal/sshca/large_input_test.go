package sshca

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestRoleNamesAWholeCompany(t *testing.T) {
	var people []string
	for i := range 20_000 {
		people = append(people, fmt.Sprintf("given.family-%05d", i))
	}
	m := newMount(t, values{"allowed_users": strings.Join(people, ",")})
	if c := m.mustSign(values{"valid_principals": people[len(people)-maxPrincipals:]}); len(c.ValidPrincipals) != maxPrincipals {
		t.Errorf("got %d principals, want %d", len(c.ValidPrincipals), maxPrincipals)
	}
	_, err := m.sign(values{"valid_principals": []string{"given.family-20000"}})
	m.Fails(fsm.Invalid, "allowed_users of the role lacks it", err)
}

func TestKeyIDIsNeverCut(t *testing.T) {
	m := newMount(t, values{"key_id_format": "{{token_display_name}}/{{token_display_name}}/{{role_name}}"})
	m.DisplayName = strings.Repeat("n", 2000)
	if got, want := m.mustSign(nil).KeyId, m.DisplayName+"/"+m.DisplayName+"/r"; got != want {
		t.Errorf("got a key ID of %d bytes, want %d", len(got), len(want))
	}
	m.DisplayName = strings.Repeat("n", maxPartBytes/2)
	_, err := m.sign(nil)
	m.Fails(fsm.Invalid, "a key ID may have 65536 bytes", err)
}

func TestManyIssuers(t *testing.T) {
	m := newMount(t, nil)
	for i := range 100 {
		m.Write("issuers/import", values{"key_type": "ed25519", "issuer_name": fmt.Sprintf("site-%d", i)})
	}
	m.mustSign(nil)
	m.Must(engine.Delete, "config/ca", nil)
	var deletion fsm.Transact
	m.Last.Into(&deletion)
	if writes := len(deletion.Writes) * maxIssuers / 100; writes > fsm.MaxTransactionItems {
		t.Errorf("deleting the most issuers needs %d writes, want at most %d", writes, fsm.MaxTransactionItems)
	}
}
