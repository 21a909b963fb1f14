package database

import (
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// passwordPatterns match a password in a connection string, as their second group: in a URL, in a
// MySQL DSN without and with an address, in a query, and in a list of keywords. url.Parse would reject
// {{username}}. A DSN escapes nothing, so its password reaches from the first colon to the last @.
var passwordPatterns = []struct {
	*lazyregexp.Regexp
	decode func(string) (string, error)
}{
	{lazyregexp.New(`(^[\w+]+://[^:/?#]*:)([^/?#]+)(@)`), url.PathUnescape},
	{lazyregexp.New(`(?s)(^[^:]*:)(/|/?[^/].*)(@(?:tcp|unix)?/[^/]*$)`), verbatim},
	{lazyregexp.New(`(?s)(^[^:]*:)(.+)(@(?:tcp[46]?|unix)\(|@[^@(]*\([^@]*\)/[^/]*$)`), verbatim},
	{lazyregexp.New(`(?i)([?&]\w*password=)([^&]+)()`), url.QueryUnescape},
	{lazyregexp.New(`(?i)((?:^|\s)\w*password\s*=\s*)('(?:[^'\\]|\\.)*'|\S+)()`), unquoteKeyword},
}

// maskPasswords hides literal passwords in a connection string, and keeps {{password}}.
func maskPasswords(text string) string {
	for _, pattern := range passwordPatterns {
		text = pattern.ReplaceAllStringFunc(text, func(match string) string {
			parts := pattern.FindStringSubmatch(match)
			if password := strings.Trim(parts[2], "'"); password == "{{password}}" || password == "//{{username}}:{{password}}" {
				return match
			}
			return parts[1] + engine.Mask + parts[3]
		})
	}
	return text
}

var (
	otherPassword = lazyregexp.New(`(?i)\wpassword\s*=`) // such as sslpassword
	tlsKeyword    = lazyregexp.New(`(?:^|\s+)ssl\w+\s*=\s*(?:'(?:[^'\\]|\\.)*'|\S+)`)
	escapedByte   = lazyregexp.New(`\\(.)`)
)

// cutPassword replaces the literal password of a connection string with {{password}}, and returns it decoded.
func cutPassword(text string) (template, password string) {
	if strings.Contains(text, "{{password}}") {
		return text, ""
	}
	for _, pattern := range passwordPatterns {
		for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
			password, err := pattern.decode(text[at[4]:at[5]])
			if err == nil && password != "" && !otherPassword.MatchString(text[at[2]:at[3]]) {
				return text[:at[4]] + "{{password}}" + text[at[5]:], password
			}
		}
	}
	return text, ""
}

func verbatim(text string) (string, error) { return text, nil }

// unquoteKeyword decodes a value in a list of keywords.
func unquoteKeyword(text string) (string, error) {
	if inner, quoted := strings.CutPrefix(text, "'"); quoted {
		text = strings.TrimSuffix(inner, "'")
	}
	return escapedByte.ReplaceAllString(text, "$1"), nil
}

// dsnPasswordVersion is the cluster version from which all nodes accept and mask a password in a MySQL DSN.
const dsnPasswordVersion = 10

// checkDSNPassword refuses such a password while an earlier node would show it, and could revoke none of its users.
func checkDSNPassword(rq *engine.Request) error {
	if rq.SupportsVersion == nil || rq.SupportsVersion(dsnPasswordVersion) {
		return nil
	}
	for _, dsn := range passwordPatterns[1:3] {
		if parts := dsn.FindStringSubmatch(rq.Text("connection_url")); parts != nil && parts[2] != "{{password}}" {
			return engine.Invalid("a password in connection_url needs cluster version %d: replace it with {{password}} "+
				"and set the password field, or finish the upgrade of all servers first", dsnPasswordVersion)
		}
	}
	return nil
}
