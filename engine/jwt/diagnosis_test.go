package jwt

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/storage"
)

func TestDirectCallbackRoles(t *testing.T) {
	const api, local = "https://grove.example/v1/auth/oidc/oidc/callback", "http://localhost:8250/oidc/callback"
	var s storage.Store
	for name, r := range map[string]role{
		"direct":   {Type: typeOIDC, Browser: browserConfig{Redirects: []string{api}}},
		"client":   {Type: typeOIDC, Browser: browserConfig{Redirects: []string{local}}},
		"both":     {Type: typeOIDC, Browser: browserConfig{Redirects: []string{api, local}}},
		"workload": {Type: typeJWT},
	} {
		s = s.Put("role/"+name, storage.Entry{Value: must(json.Marshal(r)), Version: 1})
	}
	for mode, want := range map[string][]string{"": {"role/direct"}, modeFormPost: nil} {
		stored := must(json.Marshal(config{Client: clientConfig{Mode: mode}}))
		var got []string
		new(method).DirectCallbackRoles(s.Put("config", storage.Entry{Value: stored, Version: 1}),
			func(path string) { got = append(got, path) })
		if !slices.Equal(got, want) {
			t.Errorf("mode %q: got %q, want %q", mode, got, want)
		}
	}
}
