package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// routeProblem reports a deny that matches no route, or that leaves another path to the same
// operation open.
func (l *linter) routeProblem(r *lintedRule) string {
	return cmp.Or(l.twinProblem(r), l.missingRouteProblem(r), l.issuerProblem(r), l.optionalSegmentProblem(r),
		l.engineTwinProblem(r), ceremonyProblem(r))
}

// twinRoute is an operation with two paths. A rule for one of them does not hold for the other.
type twinRoute struct{ start, otherStart, rest string }

var twinRoutes = []twinRoute{
	{"sys/policies/acl/", "sys/policy/", "*"}, {"sys/policy/", "sys/policies/acl/", "*"},
	{"sys/leases/revoke", "sys/revoke", ""}, {"sys/revoke", "sys/leases/revoke", ""},
	{"sys/leases/revoke", "sys/revoke", "/*"}, {"sys/revoke", "sys/leases/revoke", "/*"},
	{"sys/leases/revoke", "sys/revoke", "-prefix/*"}, {"sys/revoke", "sys/leases/revoke", "-prefix/*"},
	{"sys/leases/revoke", "sys/revoke", "-force/*"}, {"sys/revoke", "sys/leases/revoke", "-force/*"},
	{"sys/leases/renew", "sys/renew", ""}, {"sys/renew", "sys/leases/renew", ""},
	{"sys/leases/renew", "sys/renew", "/*"}, {"sys/renew", "sys/leases/renew", "/*"},
	{"sys/auth/", "sys/mounts/auth/", "+/tune"},
	{"sys/grove/switches/delegation", "sys/grove/delegation", ""},
	{"sys/rotate/root/", "sys/rotate/recovery/", "+"}, {"sys/rotate/recovery/", "sys/rotate/root/", "+"},
	{"sys/tools/hash", "sys/tools/hash/sha2-256", ""}, {"sys/tools/random", "sys/tools/random/32", ""},
}

// twinProblem reports a deny that leaves a second path of the same operation open.
func (l *linter) twinProblem(r *lintedRule) string {
	if !r.denies() || !strings.HasPrefix(r.Path, "sys/") {
		return ""
	}
	for _, twin := range twinRoutes {
		common, overlaps := r.intersect(parseShape(twin.start + twin.rest))
		if !overlaps {
			continue
		}
		other := twin.otherStart + strings.TrimPrefix(common.example(), twin.start)
		if m := l.decidingRule(other); m.grants() && !parseShape(other).within(r.shape) {
			return fmt.Sprintf("leaves %q open, which does the same: deny that path too", shorten(other))
		}
	}
	return ""
}

// engineTwins lists the paths below a mount that give the same result. rest follows each of the starts.
var engineTwins = []struct {
	rest   string
	starts []string
}{
	{"+", []string{"issue/", "sign/", "issuer/default/issue/", "issuer/default/sign/"}},
	{"+", []string{"sign-verbatim/", "issuer/default/sign-verbatim/"}},
	{"", []string{"sign-verbatim", "issuer/default/sign-verbatim", "sign-verbatim/" + someText}},
	{"sign-intermediate", []string{"root/", "issuer/default/"}},
	{"sign-self-issued", []string{"root/", "issuer/default/"}},
	{"+", []string{"root/generate/", "root/rotate/", "issuers/generate/root/"}},
	{"+", []string{"intermediate/generate/", "issuers/generate/intermediate/"}},
	{"", []string{"config/ca", "issuers/import", "issuers/import/bundle"}},
	{"", []string{"intermediate/set-signed", "issuers/import/cert"}},
	{"", []string{"config/issuers", "root/replace"}},
	{"+", []string{"export/encryption-key/", "backup/", "byok-export/" + someText + "/"}},
	{"+", []string{"export/signing-key/", "backup/", "byok-export/" + someText + "/"}},
	{"", []string{"restore", "restore/" + someText}},
}

// engineTwinProblem is twinProblem for the mount of an engine that serves both paths.
func (l *linter) engineTwinProblem(r *lintedRule) string {
	if !r.denies() || l.api == nil {
		return ""
	}
	mount := l.api.MountOf(r.literalStart())
	if mount.Routes == nil || mount.KVVersion != 0 {
		return ""
	}
	serves := func(s shape) bool { return len(l.matchingRoutes(s, mount.Path, mount.Routes)) > 0 }
	for _, twins := range engineTwins {
		for _, start := range twins.starts {
			denied, overlaps := r.intersect(parseShape(mount.Path + start + twins.rest))
			if !overlaps || !serves(denied) {
				continue
			}
			for _, otherStart := range twins.starts {
				other := mount.Path + otherStart + strings.TrimPrefix(denied.example(), mount.Path+start)
				if s := parseShape(other); !s.within(r.shape) && l.decidingRule(other).grants() && serves(s) {
					return fmt.Sprintf("leaves %q open, which does the same: deny that path too",
						shorten(strings.Replace(other, "/issuer/default/", "/issuer/+/", 1)))
				}
			}
		}
	}
	return ""
}

// ceremonyProblem reports a deny of a route for a rekey or a root generation. A second route does
// the same without a token, so no policy applies to it.
func ceremonyProblem(r *lintedRule) string {
	const problem = "does not cover %q, which does the same without a token: only the listener option %s closes that"
	switch {
	case !r.denies():
	case strings.HasPrefix(r.Path, "sys/generate-root-token/"):
		return fmt.Sprintf(problem, "sys/generate-root/*", "disable_unauthed_generate_root_endpoints")
	case strings.HasPrefix(r.Path, "sys/rotate/root/"), strings.HasPrefix(r.Path, "sys/rotate/recovery/"):
		return fmt.Sprintf(problem, "sys/rekey/*", "disable_unauthed_rekey_endpoints")
	}
	return ""
}

// tokenStore is the one mount whose routes every server has, so that a path without a route is a mistake.
const tokenStore = "auth/token/"

// missingRouteProblem reports a deny below tokenStore that matches no route.
func (l *linter) missingRouteProblem(r *lintedRule) string {
	if !r.denies() || l.api == nil || !strings.HasPrefix(r.Path, tokenStore) {
		return ""
	}
	reaches := func(s shape) bool { return len(l.matchingRoutes(s, "", l.api.Routes())) > 0 }
	isList := r.Path == tokenStore+"roles/" || r.Path == tokenStore+"accessors/"
	if isList || reaches(r.shape) || l.exhausted() {
		return ""
	}
	return "denies nothing: no route has this path"
}

// issuerFolder starts the routes of a certificate authority that name one issuer.
const issuerFolder = "issuer/"

// issuerProblem reports a deny that names one issuer. The issuer stays reachable, because its name,
// its ID and "default" are different paths to it.
func (l *linter) issuerProblem(r *lintedRule) string {
	if !r.denies() || l.api == nil || !strings.Contains(r.Path, "/"+issuerFolder) {
		return ""
	}
	mount := l.api.MountOf(r.literalStart())
	rest, isBelow := strings.CutPrefix(r.Path, mount.Path+issuerFolder)
	ref, _, _ := strings.Cut(rest, "/")
	namesOneIssuer := isBelow && ref != "" && ref != "+"
	isIssuerRoute := func(rt Route) bool { return strings.HasPrefix(rt.Pattern, issuerFolder) }
	if !namesOneIssuer || !slices.ContainsFunc(mount.Routes, isIssuerRoute) {
		return ""
	}
	return `does not protect the issuer, because its name, its ID and "default" all reach it: ` +
		"grant only the paths of the permitted issuers, or move this one to a mount of its own"
}

// optionalSegmentProblem reports a deny of a route that is also served with one more variable, such as
// the algorithm after sign/KEY.
func (l *linter) optionalSegmentProblem(r *lintedRule) string {
	if !r.denies() || l.api == nil || strings.HasSuffix(r.Path, "*") {
		return ""
	}
	mount := l.api.MountOf(r.literalStart())
	for _, short := range l.matchingRoutes(r.shape, mount.Path, mount.Routes) {
		isLonger := func(rt Route) bool { return rt.Pattern == short.Pattern+"/+" }
		if strings.HasSuffix(short.Pattern, "/+") && slices.ContainsFunc(mount.Routes, isLonger) &&
			l.decidingRule(r.example()+"/x").grants() {
			return fmt.Sprintf("leaves %q open, which does the same: deny that path too", shorten(r.Path+"/+"))
		}
	}
	return ""
}
