package mounts_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// newAuthorities mounts the chain top, middle and pki, in which no mount has the certificate of its
// parent, and ssh. It returns the serial numbers of the intermediates by their mounts.
func newAuthorities(t *testing.T) (*apitest.Server, map[string]string) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/top", obj{"type": "pki"}).Want(204)
	s.Post(rootID, "top/root/generate/internal", obj{"common_name": "top", "key_type": "ec"}).Want(200)
	serials, parent := map[string]string{}, "top"
	for _, mount := range []string{"middle", "pki"} {
		s.Post(rootID, "sys/mounts/"+mount, obj{"type": "pki"}).Want(204)
		csr := s.Post(rootID, mount+"/intermediate/generate/internal", obj{"common_name": mount, "key_type": "ec"}).Text("data.csr")
		signed := s.Post(rootID, parent+"/issuer/default/sign-intermediate", obj{"csr": csr, "common_name": mount}).Want(200)
		s.Post(rootID, mount+"/intermediate/set-signed", obj{"certificate": signed.Text("data.certificate")}).Want(200)
		serials[mount], parent = signed.Text("data.serial_number"), mount
	}
	for role, flag := range map[string]string{"tied": "revoke_with_token", "leased": "generate_lease", "plain": "server_flag"} {
		s.Post(rootID, "pki/roles/"+role, obj{"allow_any_name": true, "key_type": "ec", "ttl": "8h", flag: true}).Want(200)
	}
	s.Post(rootID, "sys/mounts/ssh", obj{"type": "ssh"}).Want(204)
	s.Post(rootID, "ssh/config/ca", sshKey).Want(200)
	s.Post(rootID, "ssh/roles/tied", obj{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "app", "default_user": "app", "ttl": "8h", "revoke_with_token": true,
	})
	return s, serials
}

var shopName, sshKey = obj{"common_name": "shop.example"}, obj{"key_type": "ed25519"}

func wantText(t *testing.T, r *apitest.Response, text string, want bool) {
	t.Helper()
	if strings.Contains(r.Want(200).Raw, text) != want {
		t.Errorf("got %s, want %q in it: %t", r.Raw, text, want)
	}
}

func TestTiedCertificateEndsWithTheLatestEndOfItsToken(t *testing.T) {
	t.Parallel()
	s, _ := newAuthorities(t)
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "*" { capabilities = ["update", "sudo"] }`})
	s.Post(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "1h", "max_lease_ttl": "6h"}).Want(204)
	create := func(parent string, body obj) string {
		return s.ChildOf(parent, apitest.Merged(body, obj{"policies": "p"}))
	}
	withRole := func(name string, role obj) string {
		s.Post(rootID, "auth/token/roles/"+name, role)
		return s.Post(rootID, "auth/token/create/"+name, obj{"policies": "p"}).Want(200).Text("auth.client_token")
	}
	login := func(mount string, user obj) string {
		s.CreateBob(mount, user, obj{"token_policies": "p", "token_ttl": "1h"})
		return s.Login(mount, "pw").Want(200).Text("auth.client_token")
	}
	periodic := obj{"period": "1h"}
	cases := map[string]struct {
		token string
		hours int
	}{
		"root":                    {rootID, 8},
		"maximum of the mount":    {create(rootID, nil), 6},
		"not renewable":           {create(rootID, obj{"renewable": false}), 1},
		"explicit maximum":        {create(rootID, obj{"explicit_max_ttl": "2h"}), 2},
		"periodic":                {create(rootID, periodic), 8},
		"periodic with a maximum": {create(rootID, obj{"period": "1h", "explicit_max_ttl": "7h"}), 7},
		"grandparent":             {create(create(create(rootID, obj{"explicit_max_ttl": "3h"}), periodic), periodic), 3},
		"maximum of a role":       {withRole("a", obj{"token_explicit_max_ttl": "4h"}), 4},
		"period of a role":        {withRole("b", obj{"token_period": "1h"}), 8},
		"deleted role":            {withRole("gone", obj{}), 1},
		"maximum of a user":       {login("a", obj{"token_max_ttl": "5h"}), 5},
		"child of a login":        {create(login("b", obj{"token_max_ttl": "2h"}), nil), 2},
		"periodic login":          {login("c", obj{"token_max_ttl": "2h", "token_period": "1h"}), 8},
		"deleted user":            {login("gone", nil), 1},
	}
	s.Delete(rootID, "auth/token/roles/gone").Want(204)
	s.Delete(rootID, "auth/gone/users/bob").Want(204)
	in := func(hours int) string { return s.Clock.Add(time.Duration(hours) * time.Hour).Format(time.RFC3339) }
	for name, tc := range cases {
		t.Log(name)
		wantEnd := func(hours int, path string, body obj) *apitest.Response {
			r := s.Post(tc.token, path, body)
			wantText(t, r, "is shortened", hours < 8)
			wantText(t, s.Get(rootID, "sys/grove/certificates?serial_number="+r.Text("data.serial_number")), in(hours), true)
			return r
		}
		wantEnd(tc.hours, "pki/issue/tied", apitest.Merged(shopName, obj{"not_after": in(8)}))
		wantEnd(tc.hours, "pki/issue/leased", shopName).Is("lease_duration", tc.hours*3600)
		wantEnd(tc.hours, "ssh/issue/tied", sshKey)
		wantEnd(8, "pki/issue/plain", shopName)
	}
	s.Post(cases["not renewable"].token, "pki/issue/tied", apitest.Merged(shopName, obj{"not_before": in(2)})).Refused(400, "never be valid")
}

func TestRevokedAuthorityStopsIssuing(t *testing.T) {
	t.Parallel()
	for path, ca := range map[string]string{
		"middle/revoke": "pki", "top/revoke": "middle", "sys/grove/certificates/revoke": "middle",
		"top/issuer/default/revoke": "", "middle/issuer/default/revoke": "",
	} {
		t.Run(path, func(t *testing.T) {
			s, serials := newAuthorities(t)
			wantText(t, s.Post(rootID, "pki/issue/plain", shopName), "is revoked", false)
			wantText(t, s.Get(rootID, "sys/grove/certificates?role=plain"), `"is_ca":false`, true)
			wantText(t, s.Get(rootID, "sys/grove/certificates?mount=middle"), `"is_ca":false`, false)
			wantText(t, s.Post(rootID, path, obj{"mount": "top", "serial_number": serials[ca]}), `1 in the mount \"pki/`, true)
			csr := s.Post(rootID, "pki/intermediate/generate/internal", obj{"common_name": "a", "key_type": "ec"}).Text("data.csr")
			for _, route := range []string{"issue/plain", "sign/plain", "sign-verbatim", "root/sign-intermediate"} {
				s.Post(rootID, "pki/"+route, obj{"common_name": "a", "csr": csr}).Refused(400, "is revoked")
			}
			s.Post(rootID, "pki/root/sign-self-issued", obj{"certificate": s.Get("", "top/ca/pem").Raw}).Refused(400, "is revoked")
			s.Get("", "pki/crl").Want(200)
			if ca != "" {
				wantText(t, s.Get(rootID, "sys/grove/certificates?is_issuer=true&mount="+ca), `"revocation_time":null`, false)
			}
		})
	}
}

func TestRevocationOfAnAuthorityCrossesNamespaces(t *testing.T) {
	t.Parallel()
	const top, middle, bottom, stranger = "pki", "red/pki", "blue/pki", "red/dev/pki"
	signAgain := func(s *apitest.Server, csr string) {
		signed := s.Post(rootID, top+"/issuer/default/sign-intermediate", obj{"csr": csr, "common_name": middle}).Want(200)
		s.Post(rootID, middle+"/intermediate/set-signed", obj{"certificate": signed.Text("data.certificate")}).Want(200)
	}
	for name, tc := range map[string]struct {
		by, revoked        string
		disables, reissues bool
		issues             bool
	}{
		"by its parent":                    {by: middle, revoked: bottom},
		"its parent by the root":           {by: top, revoked: middle},
		"by a mount that is then disabled": {by: top, revoked: middle, disables: true},
		"its parent, which is reissued":    {by: top, revoked: middle, reissues: true, issues: true},
		"by a mount without the key":       {by: stranger, revoked: bottom, issues: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := apitest.NewServer(t, apitest.AllEngines)
			s.RaiseClusterVersion()
			addNamespaces(s)
			s.Post(rootID, "sys/namespaces/blue", nil).Want(200)
			for _, in := range []string{"", "red/", "blue/", "red/dev/"} {
				s.Post(rootID, in+"sys/mounts/pki", obj{"type": "pki"}).Want(204)
			}
			s.Post(rootID, "pki/root/generate/internal", obj{"common_name": "top", "key_type": "ec"}).Want(200)
			csrs, certificates, parent := map[string]string{}, map[string]string{}, top
			for _, mount := range []string{middle, bottom} {
				csrs[mount] = s.Post(rootID, mount+"/intermediate/generate/internal", obj{"key_type": "ec"}).Text("data.csr")
				signed := s.Post(rootID, parent+"/issuer/default/sign-intermediate", obj{"csr": csrs[mount], "common_name": mount}).Want(200)
				certificates[mount], parent = signed.Text("data.certificate"), mount
				s.Post(rootID, mount+"/intermediate/set-signed", obj{"certificate": certificates[mount]}).Want(200)
			}
			s.Post(rootID, stranger+"/issuers/import/cert", obj{"pem_bundle": certificates[middle]}).Want(200)
			s.Post(rootID, bottom+"/roles/r", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}).Want(200)
			s.Post(rootID, bottom+"/issue/r", shopName).Want(200)

			s.Post(rootID, tc.by+"/revoke", obj{"certificate": certificates[tc.revoked]}).Want(200)
			if tc.disables {
				s.Delete(rootID, "sys/mounts/pki").Want(204)
			}
			if tc.reissues {
				signAgain(s, csrs[middle])
			}
			r := s.Post(rootID, bottom+"/issue/r", shopName)
			if tc.issues {
				r.Want(200)
			} else if r.Refused(400, "is revoked"); strings.Contains(r.Raw, middle) {
				t.Errorf("got %s, which names the authority of another namespace", r.Raw)
			}
		})
	}
}

func TestChangeOfAnIssuerNamesItsDependents(t *testing.T) {
	t.Parallel()
	s, serials := newAuthorities(t)
	leaf := s.Post(rootID, "pki/issue/plain", shopName).Text("data.serial_number")
	issuer := s.Post(rootID, "ssh/issue/tied", sshKey).Text("data.issuer_id")
	for _, tc := range []struct {
		mount, ref string
		want       int
	}{{"top", "*", 3}, {"top", serials["middle"], 2}, {"pki", "default", 1}, {"ssh", issuer, 1}} {
		s.Get(rootID, "sys/grove/certificates?mount="+tc.mount+"&dependents_of="+tc.ref).Is("data.dependents.certificates", tc.want)
	}
	wantText(t, s.Get(rootID, "sys/grove/certificates?mount=pki&dependents_of="+leaf), "dependents", false)

	const dependents = "1 in the mount"
	wantText(t, s.Post(rootID, "top/root/rotate/internal", obj{"common_name": "next", "key_type": "ec"}), dependents, false)
	wantText(t, s.Post(rootID, "top/root/replace", nil), dependents, true)
	wantText(t, s.Delete(rootID, "top/root"), dependents, true)
	wantText(t, s.Post(rootID, "ssh/issuers/import/next", obj{"key_type": "ed25519", "set_default": true}), dependents, true)
	s.Delete(rootID, "ssh/issuer/"+issuer).Want(204).Advises(dependents)
	s.Delete(rootID, "sys/mounts/middle").Want(204).Advises(dependents)
}
