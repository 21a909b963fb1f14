package cli

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
	"github.com/tokengrove/grove/internal/pemfile"
)

// authorityChange is a request that ends or replaces a certificate authority, if the mount has one.
type authorityChange struct {
	verb  string // starts the question
	mount string
	ref   string // as the parameter dependents_of takes it
}

// authorityRoute matches the method and the path of the requests that may be an authorityChange.
var authorityRoute = lazyregexp.New(
	`^(PUT|DELETE) (.+?)/(?:issuer/([^/]+)(/revoke)?|(root|root/replace|config/ca|config/issuers|` +
		`(?:root/generate|root/rotate|issuers/generate/root)/[^/]+|intermediate/set-signed|` +
		`issuers/import(?:/[^/]+)?|revoke|revoke-with-key))$`)

// asksAboutAuthorities is false under the names of other programs, whose scripts expect no question.
func (s *session) asksAboutAuthorities() bool {
	return s.canConfirm() && !s.client.PrintsOnly() && !s.env.IsDropIn()
}

// confirmAuthorityRequest asks before a write or a deletion that ends or replaces an authority.
func (s *session) confirmAuthorityRequest(method, path string, body map[string]any) error {
	if mount, ok := strings.CutPrefix(path, "sys/mounts/"); ok && method == http.MethodDelete {
		return s.confirmIssuerChange(authorityChange{"Delete", mount, "*"})
	}
	text := func(field string) string { value, _ := body[field].(string); return value }
	if path == certificatesPath+"/revoke" {
		return s.confirmCARevocation(trimPath(text("mount")), text("serial_number"), "")
	}
	match := authorityRoute.FindStringSubmatch(method + " " + path)
	if match == nil || builtInRoute.MatchString(path) || !s.asksAboutAuthorities() {
		return nil
	}
	mount, issuer, revokesIssuer, route := match[2], match[3], match[4] != "", match[5]
	setsDefault, _ := strconv.ParseBool(fmt.Sprint(body["set_default"]))
	switch deletes := method == http.MethodDelete; {
	case deletes && (issuer != "" || route == "root" || route == "config/ca"):
		return s.confirmIssuerChange(authorityChange{"Delete", mount, cmp.Or(issuer, "*")})
	case deletes:
	case revokesIssuer:
		return s.confirmIssuerChange(authorityChange{"Revoke", mount, issuer})
	case strings.HasPrefix(route, "revoke"):
		return s.confirmCARevocation(mount, text("serial_number"), text("certificate"))
	case route == "root/replace", route == "config/issuers" && text("default") != "",
		route == "config/ca" && s.allowsReplacement(mount), setsDefault,
		issuer == "" && route != "config/issuers" && s.defaultFollowsLatest(mount): // the other routes add an issuer
		return s.confirmIssuerChange(authorityChange{"Replace", mount, "default"})
	}
	return nil
}

// defaultFollowsLatest reports whether a new issuer becomes the default of a mount.
func (s *session) defaultFollowsLatest(mount string) bool {
	var config struct {
		Follows bool `json:"default_follows_latest_issuer"`
	}
	return s.peek(mount+"/config/issuers", nil, &config) && config.Follows
}

// allowsReplacement reports whether a write of config/ca replaces the default issuer of an SSH mount.
func (s *session) allowsReplacement(mount string) bool {
	config := struct {
		Disabled bool `json:"disable_replacement"`
	}{Disabled: true}
	return s.peek(mount+"/config/issuers", nil, &config) && !config.Disabled
}

// confirmIssuerChange asks unless the mount is known to have no such issuer.
func (s *session) confirmIssuerChange(change authorityChange) error {
	var mount struct{ Type, Path string }
	if !s.asksAboutAuthorities() || !s.peek("sys/internal/ui/mounts/"+change.mount, nil, &mount) ||
		mount.Type != "pki" && mount.Type != "ssh" || mount.Path != change.mount+"/" {
		return nil
	}
	if dependents := s.dependents(change); dependents != "" {
		return s.askAboutAuthority(change, dependents)
	}
	return nil
}

// confirmCARevocation asks if a certificate, given by its serial number or as a file, is that of a CA.
func (s *session) confirmCARevocation(mount, serial, text string) error {
	stored := struct{ Certificate string }{text}
	if !s.asksAboutAuthorities() || text == "" && !s.peek(mount+"/cert/"+serial, nil, &stored) {
		return nil
	}
	blocks, _ := pemfile.Decode(stored.Certificate) // the server also ignores a fault after the certificate
	first := slices.IndexFunc(blocks, func(b *pem.Block) bool { return b.Type == pemfile.Certificate })
	if first < 0 {
		return nil
	}
	c, err := x509.ParseCertificate(blocks[first].Bytes)
	if err != nil || !c.IsCA {
		return nil
	}
	s.warn("%q is a CA. Clients that check revocations will refuse all certificates below it.", c.Subject)
	change := authorityChange{"Revoke", mount, c.SerialNumber.Text(16)}
	return s.askAboutAuthority(change, cmp.Or(s.dependents(change), uncountedDependents))
}

const uncountedDependents = "All certificates that it has signed depend on it. They could not be counted at " +
	certificatesPath + "."

// dependents says what depends on an authority. It returns "" if the mount has no such authority.
func (s *session) dependents(of authorityChange) string {
	var found struct{ Dependents struct{ Summary string } }
	if !s.peek(certificatesPath, url.Values{"mount": {of.mount}, "dependents_of": {of.ref}, "limit": {"0"}}, &found) {
		return uncountedDependents
	}
	return found.Dependents.Summary
}

func (s *session) askAboutAuthority(change authorityChange, dependents string) error {
	s.warn("This concerns a certificate authority of %s/. %s", change.mount, dependents)
	s.warn("A revocation is final. Without an archive, so is a deletion, unless it takes the whole mount.")
	if !s.confirm(change.verb + " the certificate authority?") {
		return errors.New("nothing was changed: a script skips this question with -non-interactive")
	}
	return nil
}

// peek reads the data of a path before the request of a command, and reports whether that has worked.
func (s *session) peek(path string, query url.Values, data any) bool {
	a, err := s.client.ForPreparation().Call(s.ctx, http.MethodGet, path, query, nil)
	return err == nil && a.DecodeData(data) == nil
}
