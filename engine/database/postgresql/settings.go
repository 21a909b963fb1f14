package postgresql

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// settings are the keywords and values of a connection string.
type settings map[string]string

var (
	// urlParts has the user, the password, the hosts, the database and the query.
	urlParts    = lazyregexp.New(`(?s)^postgres(?:ql)?://(?:([^:@/]*)(?::([^@/]*))?@)?([^/?]*)(?:/([^?]*))?(?:\?(.*))?$`)
	hostAndPort = lazyregexp.New(`^(?:\[([^\]]+)\]|([^:\[]*))(?::(\d*))?$`)
	keywordPair = lazyregexp.New(`(?s)^\s*([^\s=]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^'\s\\]|\\.)(?:[^\s\\]|\\.)*)|$)\s*`)
	keyword     = lazyregexp.New(`^[\w.]+$`)
	escapedByte = lazyregexp.New(`(?s)\\(.)`)
)

// errSyntax quotes nothing, because any part of the text may be a password.
var errSyntax = errors.New("want postgresql://{{username}}:{{password}}@host:5432/database?name=value, " +
	"or pairs of keyword=value")

// parseSettings accepts both forms of libpq: a URL, and a list of keywords.
func parseSettings(text string) (settings, error) {
	s := settings{}
	if parts := urlParts.FindStringSubmatch(text); parts != nil {
		return s, s.addURL(parts[1], parts[2], parts[3], parts[4], parts[5])
	}
	for text != "" {
		pair := keywordPair.FindStringSubmatch(text)
		if pair == nil || !s.set(pair[1], escapedByte.ReplaceAllString(pair[2]+pair[3], "$1")) {
			return nil, errSyntax
		}
		text = text[len(pair[0]):]
	}
	return s, nil
}

func (s settings) addURL(user, password, servers, database, query string) error {
	var hosts, ports []string
	for server := range strings.SplitSeq(servers, ",") {
		parts := hostAndPort.FindStringSubmatch(server)
		if parts == nil {
			return errSyntax
		}
		hosts, ports = append(hosts, parts[1]+parts[2]), append(ports, parts[3])
	}
	pairs := []string{
		"user=" + user, "password=" + password, "dbname=" + database,
		"host=" + strings.Join(hosts, ","), "port=" + strings.Join(ports, ","),
	}
	for _, pair := range append(pairs, strings.FieldsFunc(query, func(r rune) bool { return r == '&' })...) {
		if pair == "ssl=true" { // the spelling of JDBC
			pair = "sslmode=require"
		}
		name, escaped, ok := strings.Cut(pair, "=")
		if value, err := url.PathUnescape(escaped); !ok || err != nil || !s.set(name, value) {
			return errSyntax
		}
	}
	return nil
}

// set reports false for a name that String could not write.
func (s settings) set(name, value string) bool {
	if name == "database" {
		name = "dbname"
	}
	s[name] = value
	return keyword.MatchString(name)
}

var quoter = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// String returns a list of keywords.
func (s settings) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		pairs = append(pairs, name+"='"+quoter.Replace(s[name])+"'")
	}
	return strings.Join(pairs, " ")
}
