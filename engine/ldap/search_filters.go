package ldap

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/tokengrove/grove/fsm/lockout"
)

// maxName is the maximum length of a user name in bytes.
const maxName = 256

// foldName maps all spellings that a directory may treat as equal (RFC 4518) to one name. It
// ignores case, accents, width, extra spaces and invisible characters. Lockout counts failures
// under the folded name. Otherwise an attacker would get new guesses for every spelling of "bob".
func foldName(name string) string {
	name = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Mn, unicode.Cf, unicode.Cc):
			return -1
		}
		return r
	}, norm.NFKD.String(cases.Fold().String(norm.NFKC.String(name))))
	name = strings.Join(strings.Fields(name), " ")
	// Truncate, because normalization expands some characters to many.
	return strings.ToValidUTF8(name[:min(len(name), lockout.MaxAlias)], "")
}

// prepareName removes the differences that a directory ignores in a name (RFC 4518). Otherwise
// another spelling would give a disabled user a new entity. Unlike foldName it keeps accents, which
// tell two users apart, and the case of ASCII letters, which aliases ignore themselves.
func prepareName(name string) string {
	name = strings.Map(func(r rune) rune {
		if !unicode.IsSpace(r) && unicode.In(r, unicode.Cf, unicode.Cc, unicode.Variation_Selector) {
			return -1
		}
		return r
	}, name)
	name = strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return unicode.ToLower(r)
		}
		return r
	}, norm.NFKC.String(name))
	return strings.Join(strings.Fields(name), " ")
}

// The limits of a filter with its values. go-ldap recurses at each operator, and copies all that is below it.
const (
	maxFilter    = 32 << 10 // bytes
	maxOperators = 512
)

var placeholder = regexp.MustCompile(`\{\{.*?\}\}`)

// renderFilter replaces the {{.Name}} placeholders of a template and checks the size of the result.
// No other template syntax is supported. The caller must escape the values.
func renderFilter(template string, values map[string]string) (string, error) {
	tooLong := fmt.Errorf("the filter has more than %d bytes with its values", maxFilter)
	if len(template) > maxFilter {
		return "", tooLong
	}
	var unknown error
	inserted := 0
	text := placeholder.ReplaceAllStringFunc(template, func(p string) string {
		name := strings.TrimSpace(strings.Trim(p, "{}"))
		v, ok := values[name]
		if !ok && unknown == nil {
			unknown = fmt.Errorf("%s is unknown: use %s", p, placeholderNames(values))
		}
		if inserted += len(v); inserted > maxFilter {
			return ""
		}
		return v
	})
	if unknown != nil {
		return "", unknown
	}
	if max(inserted, len(text)) > maxFilter {
		return "", tooLong
	}
	operators := 0
	for _, operator := range []string{"(", "!", "&", "|"} {
		operators += strings.Count(text, operator)
	}
	if operators > maxOperators {
		return "", fmt.Errorf("the filter has %d terms and operators, at most %d are allowed", operators, maxOperators)
	}
	return text, nil
}

// checkFilter takes the results of renderFilter, and checks the syntax.
func checkFilter(text string, err error) error {
	if err == nil {
		_, err = ldap.CompileFilter(text)
	}
	return err
}

// filterMemory estimates the memory of a compiled filter. Each operator may add a level with a copy of the content.
func filterMemory(text string) int {
	levels := strings.Count(text, "!") + strings.Count(text, "&") + strings.Count(text, "|")
	elements := 3*strings.Count(text, "(") + strings.Count(text, "*")
	return len(text)*(contentCopies+levels) + elements*elementBytes
}

// userFilter returns the search filter for a login name.
func (c *config) userFilter(name string) (string, error) {
	template := cmp.Or(c.Users.Filter, defaultUserFilter)
	values := map[string]string{".UserAttr": c.Users.Attr, ".Username": ldap.EscapeFilter(name)}
	if c.Users.UPNDomain != "" {
		values[".UserAttr"], values[".Username"] = upnAttr, ldap.EscapeFilter(name+"@"+c.Users.UPNDomain)
	}
	return renderFilter(template, values)
}

// upnAttr is the Active Directory attribute that holds user@domain.
const upnAttr = "userPrincipalName"

// groupFilter returns the search filter for the groups of a user.
func (c *config) groupFilter(dn, name string) (string, error) {
	return renderFilter(c.Groups.Filter, map[string]string{
		".UserDN": ldap.EscapeFilter(dn), ".Username": ldap.EscapeFilter(name),
	})
}

// bindName returns the DN or UPN for binding as a user without a prior search.
func (c *config) bindName(name string) string {
	if c.Users.UPNDomain != "" {
		return ldap.EscapeDN(name) + "@" + c.Users.UPNDomain
	}
	return c.Users.Attr + "=" + ldap.EscapeDN(name) + "," + c.Users.Base
}

// groupNames returns the group names in the attribute attr of e, or the entry's own CN if the
// attribute is missing. A DN, as in memberOf, is reduced to its first CN. Values of "cn" are used
// unchanged, even if they look like a DN.
func groupNames(e *ldap.Entry, attr string) (names []string) {
	values := e.GetEqualFoldAttributeValues(attr)
	switch {
	case len(values) == 0:
		return []string{firstCN(e.DN)}
	case strings.EqualFold(attr, "cn"):
		return values
	}
	for _, v := range values {
		names = append(names, firstCN(v))
	}
	return names
}

// firstCN returns the first CN of a DN. It returns text unchanged if text is not a DN with a CN.
func firstCN(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return text
	}
	for _, rdn := range dn.RDNs {
		for _, a := range rdn.Attributes {
			if strings.EqualFold(a.Type, "cn") {
				return a.Value
			}
		}
	}
	return text
}

// placeholderNames lists the keys of values for an error message.
func placeholderNames(values map[string]string) string {
	return strings.Join(slices.Sorted(maps.Keys(values)), " and ")
}
