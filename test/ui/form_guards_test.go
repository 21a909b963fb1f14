package ui

import (
	"slices"
	"strings"
	"testing"
)

func TestSearchesByNameRefuseTokens(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	token := s.issueToken(obj{"policies": []string{"default"}})
	s.api("POST", "identity/entity", obj{"name": "dana"})
	s.api("POST", "sys/grove/gateways/shop", obj{"preset": "nginx"})
	b := s.browse(s.Root)
	for _, path := range []string{"/ui/policies", "/ui/entities", "/ui/gateways", "/ui/leases?prefix=auth/token/create&search=h", "/ui/quotas?search=a"} {
		b.open(path)
		for text, want := range map[string]bool{
			token: false, "Bearer " + token: false, "acme_live_" + strings.Repeat("a1", 19): false,
			"payments-production-eu-west-1-reader": true, "8a28ddaa-1714-4f7c-b48b-a540eb0032ff": true,
		} {
			b.fill("input[name=search]", text)
			if got := evaluate[bool](b, `document.querySelector("input[name=search]").form.checkValidity()`); got != want {
				t.Errorf("%s accepts %q: got %t, want %t", path, text, got, want)
			}
		}
	}
}

func TestDoubleClickIssuesOneSecret(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	b := s.browse(holder)
	for _, path := range []string{"/ui/new-token", "/ui/credentials/new?kind=secret-id&mount=auth/robots/&role=deploy"} {
		b.open(path)
		sent := evaluate[[]bool](b, `[1, 2].map(() => document.querySelector("main form").dispatchEvent(new Event("submit", { cancelable: true })))`)
		if want := []bool{true, false}; !slices.Equal(sent, want) {
			t.Errorf("%s: got the submissions %v, want %v", path, sent, want)
		}
	}
}
