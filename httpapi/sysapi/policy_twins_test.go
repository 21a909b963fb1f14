package sysapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestDenyThatLeavesItsOperationOpenGetsAWarning(t *testing.T) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	for _, kind := range []string{"pki", "ssh", "transit"} {
		s.Post(rootID, "sys/mounts/"+kind, obj{"type": kind}).Want(204)
	}
	for denied, want := range map[string]string{
		"ssh/sign/admin":                   "ssh/issue/admin",
		"ssh/issue/*":                      "ssh/sign/",
		"ssh/sign/admin ssh/issue/admin":   "",
		"pki/issue/admin pki/sign/admin":   "pki/issuer/+/issue/admin",
		"pki/+/admin pki/issuer/+/+/admin": "",
		"pki/root/sign-intermediate":       "pki/issuer/+/sign-intermediate",
		"pki/sign-verbatim*":               "pki/issuer/+/sign-verbatim",
		"pki/root/generate/*":              "pki/root/rotate/",
		"pki/*":                            "",
		"transit/export/*":                 "transit/backup/",
		"transit/sign/*":                   "",
		"sys/grove/requests":               "denies nothing",
		"sys/rotate/root/*":                "sys/rotate/recovery/",
		"sys/generate-root-token/*":        "without a token",
	} {
		text := `path "*" { capabilities = ["read", "update"] }`
		for path := range strings.FieldsSeq(denied) {
			text += fmt.Sprintf("\npath %q { capabilities = [\"deny\"] }", path)
		}
		got := s.Put(rootID, "sys/policies/acl/p", obj{"policy": text}).Raw
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("a deny of %s: got %s, want the warning %q", denied, got, want)
		}
	}
	if got := s.Post(rootID, "auth/token/create", obj{"deny": "ssh/sign/admin"}).Raw; !strings.Contains(got, "ssh/issue/admin") {
		t.Errorf("an inline deny: got %s, want a warning", got)
	}
}

func TestGrantThatCanAmountToRootGetsAWarning(t *testing.T) {
	s := apitest.NewServer(t)
	grant := func(path, capabilities string) *apitest.Response {
		return s.Put(rootID, "sys/policies/acl/p", obj{"policy": fmt.Sprintf("path %q { capabilities = [%s] }", path, capabilities)})
	}
	for _, path := range []string{
		"sys/policies/acl/red-*", "sys/policy/red/*", "auth/token/roles/red-*", "auth/approle/role/red-*", "identity/group/name/red-*",
	} {
		if got := grant(path, `"update"`).Want(200).Raw; !strings.Contains(got, "amount to root") {
			t.Errorf("%s: got %s, want a warning", path, got)
		}
		grant(path, `"read"`).Want(204).Advises()
	}
	for denied, status := range map[string]int{"token_ttl": 200, "*": 204} {
		rule := `path "auth/approle/role/red-*" { capabilities = ["update"], denied_parameters = { %q = [] } }`
		s.Put(rootID, "sys/policies/acl/p", obj{"policy": fmt.Sprintf(rule, denied)}).Want(status)
	}
	for _, path := range []string{"sys/*", "sys/policies/acl/*", "sys/policies/acl/red", "auth/token/create*", "sys/grove/undo/*"} {
		grant(path, `"update", "sudo"`).Want(204).Advises("amount to root")
	}
	for _, path := range []string{"*", "auth/token/create", "auth/approle/role/red/secret-id", "sys/grove/*"} {
		grant(path, `"update"`).Want(204).Advises()
	}
}
