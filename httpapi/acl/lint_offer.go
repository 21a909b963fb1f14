package acl

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// endingWrites and endingReads are the starts of the routes below a secrets engine that yield only a lease or
// nothing secret, and that change nothing. Every other right there outlasts a token.
var (
	endingWrites = []string{"creds/", "encrypt/", "hash", "leases", "lookup", "ocsp", "random", "rewrap/", "verify"}
	endingReads  = []string{
		"ca", "cert", "config", "creds/", "crl", "issuer", "key", "krl", "metadata/", "ocsp", "public_key", "roles",
		"static-roles", "subkeys/", "tidy-status", "wrapping_key",
	}
)

const (
	amountsToRoot = "can amount to root"
	readSecrets   = "a secret that its holder has read stays valid until it is changed"
	madeObjects   = "a certificate, a signature, a key, a secret or a setting that its holder has made or decrypted stays"
)

// OfferScope is the namespace of an offer, or one below it.
type OfferScope struct {
	Prefix string // its path below the namespace of the offer
	InRoot bool
	API    API
}

// OfferRisks returns a text for each rule of the policies that can amount to root, or that yields something
// that outlasts a token, in one of the scopes.
func OfferRisks(scopes iter.Seq[OfferScope], ps []policy.Policy) (risks []string) {
	l := &linter{policies: ps}
	rules := l.allRules()
	found := make([]string, len(rules))
	for s := range scopes {
		if !l.addRisks(found, s) {
			break
		}
	}
	for i, r := range rules {
		if found[i] == "" {
			continue
		}
		if len(risks) >= maxWarnings {
			return append(risks, "further risks are omitted")
		}
		risks = append(risks, fmt.Sprintf("policy %q, path %q %s", shorten(r.policy), r.written, found[i]))
	}
	if l.exhausted() {
		risks = append(risks, "there are too many rules or namespaces to judge all of them")
	}
	return risks
}

// addRisks sets the risk of each rule, unless it has the gravest one. It reports whether another scope could add one.
func (l *linter) addRisks(found []string, s OfferScope) (more bool) {
	var admin *Administration
	var mounts []Mount
	inScope := parseShape(s.Prefix + "*")
	for i, r := range l.allRules() {
		if strings.HasPrefix(found[i], amountsToRoot) || r.denies() || !l.spend(1) {
			continue
		}
		more = true
		if _, overlaps := r.intersect(inScope); !overlaps {
			continue
		}
		if admin == nil {
			admin, mounts = NewAdministration(s.API, s.InRoot, nil), s.API.Mounts("") // a collected token creates none
			l.spend(len(s.API.Routes()) + len(admin.routes))
		}
		if strings.Contains(r.segments[0], someValue) {
			found[i] = amountsToRoot + " or outlast the token, because a template chooses its mount or namespace"
		} else if reason := l.adminReason(r, admin, s.Prefix); reason != "" {
			found[i] = amountsToRoot + ", because " + reason
		} else if result := l.lastingResult(r, mounts, s.Prefix); result != "" {
			found[i] = cmp.Or(found[i], "outlasts the token, because "+result)
		} else if l.readsCredentials(r, s.Prefix) {
			found[i] = cmp.Or(found[i], "outlasts the token, because "+readSecrets)
		}
	}
	return more
}

// adminReason returns why r can amount to root in the namespace at prefix, or "".
func (l *linter) adminReason(r *lintedRule, admin *Administration, prefix string) string {
	rights := l.compiled().Below(prefix)
	l.spend(len(admin.routes))
	for _, at := range admin.pathsOf(rights, &pattern{text: r.Path, glob: r.Glob}) {
		if l.spend(len(at.path)+len(l.rules)/8) && admin.grantedBy(rights, at)&r.Capabilities != 0 {
			return admin.routes[at.route].explain()
		}
	}
	return ""
}

// lastingResult returns what r yields in one of the secrets engines that outlasts a token, or "".
func (l *linter) lastingResult(r *lintedRule, mounts []Mount, prefix string) string {
	if !l.spend(len(mounts)) {
		return ""
	}
	for _, mount := range mounts {
		reaches := func(pattern string) bool {
			common, overlaps := r.intersect(parseShape(prefix + mount.Path + pattern))
			return overlaps && l.decidingRule(common.example()).grants()
		}
		_, overlaps := r.intersect(parseShape(prefix + mount.Path + "*"))
		if !overlaps || isAdministrative(mount.Path) || mount.Path == "cubbyhole/" || !l.spend(len(mount.Routes)) {
			continue
		}
		reads := func(rt Route) bool { return r.mayLast(&rt, policy.Read, endingReads) && reaches(rt.Pattern) }
		writes := func(rt Route) bool { return r.mayLast(&rt, writing, endingWrites) && reaches(rt.Pattern) }
		switch {
		case slices.ContainsFunc(mount.Routes, reads):
			return readSecrets
		case slices.ContainsFunc(mount.Routes, writes):
			return madeObjects
		case len(mount.Routes) == 0 && r.Capabilities&(writing|policy.Read) != 0 && reaches("*"):
			return "the results of a plugin are not known to end with it"
		}
	}
	return ""
}

// readsCredentials reports whether r reads identities or a login method. Their settings include credentials,
// such as the secrets of clients and the IDs of roles.
func (l *linter) readsCredentials(r *lintedRule, prefix string) bool {
	if r.Capabilities&policy.Read == 0 || strings.HasPrefix(r.Path, prefix+tokenStore) {
		return false
	}
	return slices.ContainsFunc([]string{"auth/*", "identity/*"}, func(pattern string) bool {
		common, overlaps := r.intersect(parseShape(prefix + pattern))
		return overlaps && l.decidingRule(common.example()).grants()
	})
}

// mayLast reports whether r has one of some capabilities that a route takes, unless the route is among the
// ending ones.
func (r *lintedRule) mayLast(rt *Route, some policy.Capability, ending []string) bool {
	return r.Capabilities&rt.capabilities()&some != 0 && !rt.IgnoresPolicies && startAmong(ending, rt.Pattern) == ""
}
