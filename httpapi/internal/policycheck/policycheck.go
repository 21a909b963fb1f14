// Package policycheck answers the question of an authorization check: do the policies of a token
// grant one capability on one path? Gateways and the policy tester share it, so they cannot disagree.
//
// Contract: the package evaluates only policies. The gates of package request admit the token.
package policycheck

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Route is the path of checks in the API. A gateway appends a slash and its name.
const Route = wire.CheckRoute

// MaxPath is the length of the longest path of a question, in bytes.
const MaxPath = 8 << 10

var capabilities = map[string]policy.Capability{
	"create": policy.Create, "read": policy.Read, "update": policy.Update, "patch": policy.Patch,
	"delete": policy.Delete, "list": policy.List, "sudo": policy.Sudo,
}

// Validate refuses an unknown capability, and a path that is not in canonical form.
func Validate(capability, path string) error {
	if err := ValidatePath(path); err != nil {
		return apierror.BadRequest("path %.64q %v: want a path such as app/shop/orders/7", path, err)
	}
	if capabilities[capability] == 0 {
		return apierror.BadRequest("capability %.64q: want create, read, update, patch, delete, list or sudo",
			capability)
	}
	return nil
}

// ValidatePath refuses a policy path that is not in canonical form. A trailing slash is allowed.
func ValidatePath(path string) error {
	switch {
	case path == "":
		return errors.New("is empty")
	case len(path) > MaxPath:
		return fmt.Errorf("has more than %d bytes", MaxPath)
	case !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl):
		return errors.New("has a control character or invalid UTF-8")
	}
	for segment := range strings.SplitSeq(strings.TrimSuffix(path, "/"), "/") {
		if segment == "" || segment == "." || segment == ".." {
			return errors.New("has an empty segment or a dot segment")
		}
	}
	return nil
}

// Answer is the result of Ask.
type Answer struct {
	Granted bool
	rules   *acl.ACL
	path    string // as rules have seen it
}

// AppendMatchingPolicies appends the policies that may grant the capability on their own.
func (a Answer) AppendMatchingPolicies(names []string) []string {
	if a.rules == nil {
		return names
	}
	return a.rules.AppendMatchingPolicies(names, a.path)
}

// Grants reports whether the policies of rec grant the named capability.
func Grants(rq *request.Context, rec *token.Record, name, path string) bool {
	return Ask(rq, rec, name, path).Granted
}

// Ask evaluates the policies of rec for the named capability. The server of an external resource may ignore
// case, so the rules must also allow its path if case is ignored.
func Ask(rq *request.Context, rec *token.Record, name, path string) Answer {
	capability, external := capabilities[name], strings.HasPrefix(path, acl.ExternalPrefix)
	a := Answer{path: path}
	if external {
		a.rules = rq.Scope().ExternalACL(rec, 0)
	} else {
		var anyCase int
		a.path, anyCase = mountview.PolicyPath(rq, path)
		a.rules = rq.Scope().TokenACL(rec, anyCase)
	}
	if a.Granted = a.rules.Grants(capability, a.path); !a.Granted || !external {
		return a
	}
	if folded := strings.Map(foldCase, path); folded != path || a.rules.HasUpperCase() {
		rules := rq.Scope().ExternalACL(rec, 1)
		a.Granted = rules.Grants(capability, folded) && rules.Grants(capability, strings.ToLower(path))
	}
	return a
}

// foldCase returns r in lower case. It also maps the dotless i and the long s to ASCII, as a server
// does that compares in upper case.
func foldCase(r rune) rune {
	if upper := unicode.ToUpper(r); upper < utf8.RuneSelf {
		r = upper
	}
	return unicode.ToLower(r)
}
