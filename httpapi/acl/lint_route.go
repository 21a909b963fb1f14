package acl

import (
	"fmt"
	"slices"
	"strings"
)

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

// issuerProblem reports a deny for one issuer, which has several paths.
func (l *linter) issuerProblem(r *lintedRule) string {
	if !r.denies() || l.api == nil || !strings.Contains(r.Path, "/"+issuerFolder) {
		return ""
	}
	mount := l.api.MountOf(r.literalStart())
	rest, isBelow := strings.CutPrefix(r.Path, mount.Path+issuerFolder)
	ref, _, _ := strings.Cut(rest, "/")
	if !isBelow || ref == "" || ref == "+" ||
		!slices.ContainsFunc(mount.Routes, func(rt Route) bool { return strings.HasPrefix(rt.Pattern, issuerFolder) }) {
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
