package sshca

import (
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
)

const (
	maxPrincipals = 256 // the limit of OpenSSH
	maxPrincipal  = 255 // bytes
)

// principalList is a list of user names or domains in a role.
type principalList struct {
	field      string
	text       string
	isTemplate bool
	// splitsValues makes a comma in the value of a template separate entries.
	splitsValues bool
	// subdomains refuses a value with a dot, because the hosts of ann.smith would be among those of smith.
	subdomains bool
}

// allowsAll looks at the role's own text, so that no value of a template can become the wildcard.
func (l principalList) allowsAll() bool { return l.text == "*" }

// expand returns the entries of the list for a caller. It leaves out a template whose value is missing
// or unsafe, and returns the first of these as unusable.
func (l principalList) expand(c *engine.Client) (entries []string, unusable string) {
	for _, entry := range splitList(l.text) {
		if !l.isTemplate {
			entries = append(entries, entry)
		} else if e, ok := c.Expand(entry); ok && !slices.ContainsFunc(e, l.isUnsafe) {
			entries = append(entries, splitList(e.String())...)
		} else if unusable == "" {
			unusable = entry
		}
	}
	return entries, unusable
}

// isUnsafe reports whether a value could make an entry stand for a name that it does not spell out.
// OpenSSH matches host principals as patterns, and an empty piece would turn "admin{{…}}" into "admin".
func (l principalList) isUnsafe(p engine.TemplatePart) bool {
	pieces := strings.Split(p.Text, ",")
	switch {
	case !p.IsValue:
		return false
	case len(pieces) > 1 && !l.splitsValues, l.subdomains && strings.Contains(p.Text, "."):
		return true
	case len(pieces) == 1 && p.Text != strings.TrimSpace(p.Text):
		return true
	}
	return strings.ContainsAny(p.Text, "*?") || hasControl(p.Text) ||
		slices.ContainsFunc(pieces, func(piece string) bool { return strings.TrimSpace(piece) == "" })
}

func hasControl(text string) bool { return strings.ContainsFunc(text, unicode.IsControl) }

// refuseUnusable is the error for a template that principalList.expand has left out.
func (l principalList) refuseUnusable(what, template string) error {
	dots := ""
	if l.subdomains {
		dots = ". With allow_subdomains, a value must not have a dot either"
	}
	return engine.Invalid("%s: the template %s in %s has no value for this token, or one with a comma, a wildcard "+
		"or a blank at its end%s", what, template, l.field, dots)
}

func requestedPrincipals(rq *engine.Request) []string {
	return slices.DeleteFunc(slices.Clone(rq.Strings("valid_principals")), func(p string) bool { return p == "" })
}

// principals returns the sorted principals of a certificate.
func (r *role) principals(rq *engine.Request, isHost bool) ([]string, error) {
	defaultUsers, allowed, domains := r.principalLists()
	matches := func(users map[string]bool, user string) bool { return users[user] }
	if isHost {
		allowed, matches = domains, r.allowsHost
	}
	wanted := requestedPrincipals(rq)
	if len(wanted) == 0 && !isHost {
		var unusable string
		if wanted, unusable = defaultUsers.expand(&rq.Client); unusable != "" {
			return nil, defaultUsers.refuseUnusable("valid_principals is missing", unusable)
		}
	}
	slices.Sort(wanted)
	switch wanted = slices.Compact(wanted); {
	case len(wanted) > maxPrincipals:
		return nil, engine.Invalid("valid_principals may have at most %d names", maxPrincipals)
	case len(wanted) == 0:
		return nil, engine.Invalid("refusing to issue a certificate without principals, which could be valid for " +
			"every user or host: set valid_principals, or default_user in the role")
	}
	entries, unusable := allowed.expand(&rq.Client)
	listed := setOf(entries)
	for _, p := range wanted {
		switch {
		case len(p) > maxPrincipal || hasControl(p) || strings.Contains(p, ","):
			return nil, engine.Invalid("each of valid_principals must have at most %d bytes, "+
				"and no comma or control character", maxPrincipal)
		case allowed.allowsAll():
		case isHost && strings.ContainsAny(p, "*?"):
			return nil, engine.Invalid("%s is not a valid value for valid_principals: OpenSSH takes * and ? for "+
				`wildcards, which only a role with the allowed_domains "*" allows`, p)
		case matches(listed, p):
		case unusable != "":
			return nil, allowed.refuseUnusable(p+" is not a valid value for valid_principals", unusable)
		case isHost:
			return nil, engine.Invalid("%s is not a valid value for valid_principals: see allowed_domains, "+
				"allow_bare_domains and allow_subdomains of the role", p)
		default:
			return nil, engine.Invalid("%s is not a valid value for valid_principals: "+
				"allowed_users of the role lacks it", p)
		}
	}
	return wanted, nil
}

func (r *role) allowsHost(domains map[string]bool, host string) bool {
	for i := range len(host) {
		if r.AllowSubdomains && host[i] == '.' && domains[host[i+1:]] {
			return true
		}
	}
	return r.AllowBareDomains && domains[host]
}
