package gatewayapi

import (
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/tokengrove/grove/httpapi/internal/policycheck"
)

var pathParameters = regexp.MustCompile(`;[^/]*`)

// lenientPath returns the resource of a URI for a server that applies every common normalization.
func lenientPath(uri string) string {
	for range 3 {
		uri = uri[:strings.IndexAny(uri+"?", "?#\x00")]
		if decoded, err := url.PathUnescape(uri); err == nil {
			uri = strings.ToValidUTF8(decoded, "")
		}
	}
	segments := strings.Split(path.Clean(pathParameters.ReplaceAllString(strings.ReplaceAll(uri, `\`, "/"), "")), "/")
	for i := range segments {
		segments[i] = strings.TrimRightFunc(segments[i], func(r rune) bool { return r == '.' || unicode.IsSpace(r) })
	}
	return strings.Join(segments, "/")
}

// FuzzOriginalRequest: Grove checks the resource that any server takes an accepted request for.
func FuzzOriginalRequest(f *testing.F) {
	for _, uri := range []string{"/", "/a/b/?key=t", "/a%20b", "/a/../b", "/%252e%252e/", "/a;b/c", `/a\b`, "/a%2Fb", "//a", "/a.#", "/a./b%3F%23", "/5%25%20a.", "/a%2F%2Fb", "/a%2520b%252e", "/5%25face", "/a?_method=put", "https://a/b", "https://a?/b"} {
		f.Add("GET", "Shop.example:443", uri, "sid=t")
	}
	g, err := decodeGateway([]byte(`{"preset":"nginx","uri_header":"X-Original-URL","allow_encoded_slash":true,"path_prefix":"app/{host}/v1","token_from":["bearer","cookie:sid","query:key"]}`))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, method, host, uri, text string) {
		encoded := percentEncode(text)
		if decoded, _ := url.PathUnescape(encoded); decoded != text || strings.ContainsAny(encoded, "\r\n\x00 ,+\"<") {
			t.Errorf("%q is encoded as %q", text, encoded)
		}
		h := http.Header{g.MethodHeader: {method}, g.HostHeader: {host}, g.URIHeader: {uri}, "Cookie": {text}, "Authorization": {text}}
		questions, err := g.questions(h)
		if err != nil {
			return
		}
		if !strings.HasPrefix(uri, "/") {
			uri = "/" + strings.SplitN(uri, "/", 4)[3]
		}
		q := questions[0]
		_, query, _ := strings.Cut(uri, "?")
		want := path.Join("app", strings.Split(q.Path, "/")[1], "v1", lenientPath(uri))
		checked := append(q.aliases, q.Path)
		if !slices.Contains(checked, want) && !slices.Contains(checked, want+"/") || policycheck.Validate(q.Capability, "app") != nil {
			t.Errorf("%q %q %q: got %+v, want the path %q", method, host, uri, q, want)
		}
		if id, err := g.findToken(&http.Request{Header: h}, query); err != nil && id != "" {
			t.Errorf("got the token %q with the error %v", id, err)
		}
	})
}
