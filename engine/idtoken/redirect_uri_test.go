package idtoken

import (
	"regexp"
	"testing"
)

func TestRegisteredRedirectURIs(t *testing.T) {
	for uri, want := range map[string]bool{
		"https://wiki.example/cb?a=b": true, "http://127.0.0.1/cb": true, "http://[::1]:80/": true,
		"http://localhost:8250": true, "com.example.app:/cb": true, "vscode://publisher.name/cb": true,
		"/cb": false, "https:///cb": false, "https://wiki.example/#": false, "http://wiki.example/": false,
		"http://localhost.wiki.example/": false, "JavaScript:alert(1)": false, "data:text/html,x": false,
		"https://a@wiki.example/": false, `https://wiki.example/\x`: false, "https://wiki.example/ü": false,
	} {
		if err := checkRedirectURI(uri); (err == nil) != want {
			t.Errorf("%s: got %v, want accepted: %v", uri, err, want)
		}
	}
}

var redirectClient = Client{RedirectURIs: []string{"https://wiki.example/cb", "http://127.0.0.1:80/cb"}}

var redirectCases = map[string]bool{
	"https://wiki.example/cb": true, "http://127.0.0.1/cb": true, "http://127.0.0.1:65535/cb": true,
	"https://wiki.example:443/cb": false, "https://wiki.example/cb/": false, "https://WIKI.example/cb": false,
	"https://wiki.example/cb?a": false, "https://wiki.example/%63b": false, "http://localhost:80/cb": false,
	"https://127.0.0.1:80/cb": false, "http://127.0.0.1:65536/cb": false, "http://127.0.0.1:81/cb#": false,
	"http://127.0.0.1:80@other.example/cb": false, "http://a@127.0.0.1:80/cb": false, "http://127.0.0.1:/cb": false,
}

func TestRedirectsMatchExactly(t *testing.T) {
	for uri, want := range redirectCases {
		if got := redirectClient.AllowsRedirect(uri); got != want {
			t.Errorf("%s: got %v, want %v", uri, got, want)
		}
	}
}

func FuzzAllowsRedirect(f *testing.F) {
	for uri := range redirectCases {
		f.Add(uri)
	}
	allowed := regexp.MustCompile(`^(https://wiki\.example|http://127\.0\.0\.1(:\d+)?)/cb$`)
	f.Fuzz(func(t *testing.T, uri string) {
		if redirectClient.AllowsRedirect(uri) && !allowed.MatchString(uri) {
			t.Errorf("%q is allowed, but differs in more than a loopback port", uri)
		}
	})
}
