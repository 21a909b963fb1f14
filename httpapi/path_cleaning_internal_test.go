package httpapi

import (
	"net/url"
	"testing"
)

func TestCleanRedirect(t *testing.T) {
	t.Parallel()
	for asked, want := range map[string]string{
		"/v1/auth/token/lookup-self":       "",
		"/v1/auth/token/roles/":            "",
		"/v1/auth/token/create/.a..b":      "",
		"/v1/auth/token/roles/..%2Fx":      "",
		"/v1/cubbyhole/a%2F%2Fb":           "",
		"/v1/auth//token/roles/?list=true": "/v1/auth/token/roles/?list=true",
		"//v1/sys/health":                  "/v1/sys/health",
		"//elsewhere.example/..":           "/",
		"/v1/auth/./token/../x":            "/v1/auth/x",
		"/v1//a%2Fb":                       "/v1/a%2Fb",
	} {
		u, err := url.Parse("http://grove" + asked)
		if err != nil {
			t.Fatal(err)
		}
		if got := cleanRedirect(u); got != want {
			t.Errorf("%s: %q, want %q", asked, got, want)
		}
	}
}
