package policyusage

import (
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// question is one decision that a request has asked of the policies.
type question struct {
	operation, path string
	caller          *audit.Auth
	forms           []form // all must be allowed
	amongOthers     bool   // it got its own answer, even if the record says that the check was refused
}

type form struct {
	acl.Recorded
	anyCase int
}

var operations = map[string]acl.Operation{
	"create": acl.Create, "read": acl.Read, "update": acl.Update, "patch": acl.Patch, "delete": acl.Delete,
	"list": acl.List,
}

func questionsOf(e *audit.Entry) []question {
	q, o := e.Request, auditlog.Outcome(e)
	if auditlog.IsAuthorizationCheck(q.Path) {
		return questionsOfCheck(e)
	}
	op := operations[q.Operation]
	if op == 0 {
		return nil
	}
	r := acl.Recorded{
		Request: acl.Request{
			Op: op, Path: q.Path, Data: q.Data, Wrapped: q.WrapTTL > 0, WrapTTL: time.Duration(q.WrapTTL) * time.Second,
		},
		NeedsSudo: o.Access == audit.BySudo, NeedsNoGrant: o.Access == audit.ByToken || o.Access == audit.Open,
		// The records of earlier releases do not tell whether a route needs sudo.
		MayNeedSudo: (op != acl.Read && op != acl.List || e.Trail == nil) && sudoAreas.MatchString(q.Path),
	}
	return []question{{operation: q.Operation, path: q.Path, caller: e.Auth, forms: []form{{r, o.CaseInsensitiveFrom}}}}
}

// sudoAreas matches the paths whose handlers treat callers with sudo differently.
var sudoAreas = lazyregexp.New(`^(sys|auth|identity)/`)

func questionsOfCheck(e *audit.Entry) (all []question) {
	list, _ := e.Request.Data["questions"].([]any)
	for _, item := range list {
		text, _ := item.(string)
		q := question{caller: e.Auth, amongOthers: len(list) > 1 && auditlog.Outcome(e).Status == http.StatusOK}
		q.operation, q.path, _ = strings.Cut(text, " ")
		r := acl.Recorded{Request: acl.Request{Path: q.path}, Question: acl.CapabilityNamed(q.operation)}
		if q.forms = []form{{r, 0}}; strings.HasPrefix(q.path, acl.ExternalPrefix) { // its server may ignore case
			r.Path = strings.ToLower(q.path)
			q.forms = append(q.forms, form{r, 1})
		}
		if r.Question != 0 {
			all = append(all, q)
		}
	}
	return all
}

const (
	reading    = policy.Read | policy.List
	everything = ^policy.Deny
)

// consultations lists the routes whose handlers ask the policies about further paths.
var consultations = []struct {
	route        *lazyregexp.Regexp
	prefix       string
	capabilities policy.Capability
}{
	{lazyregexp.New(`^sys/grove/(keys/rotate$|key-import/|customer|own/.*/rotate$)`), "auth/token/", everything},
	{lazyregexp.New(`^sys/grove/own/`), "sys/grove/own/entity", policy.Read},
	{lazyregexp.New(`^sys/grove/(explain|why|policy-check)$`), "sys/", policy.Read},
	{lazyregexp.New(`^sys/grove/switches/`), "sys/grove/delegation", everything},
	{lazyregexp.New(`^sys/quotas/[^/]+/$`), "sys/quotas/", policy.Read},
	{lazyregexp.New(`^sys/mounts/(sys|identity|cubbyhole)/tune$`), "sys/audit/", policy.Sudo},
	{lazyregexp.New(`^(sys/grove/oauth2/config|identity/oidc/role/)`), "identity/oidc/key/", everything},
}

// consultedAreas returns rules for the further paths that a request may have needed. Its record does not list them.
func consultedAreas(e *audit.Entry) (areas []policy.Rule) {
	add := func(prefix string, c policy.Capability) {
		areas = append(areas, policy.Rule{Path: prefix, Glob: true, Capabilities: c})
	}
	q := e.Request
	for _, c := range consultations {
		if c.route.MatchString(q.Path) {
			add(c.prefix, c.capabilities)
		}
	}
	if q.Type == "kv" && q.Operation == "list" && (q.Data["recursive"] != nil || q.Data["scan"] != nil ||
		strings.HasPrefix(q.Path, q.Point+"detailed-metadata/")) {
		add(q.Point, reading)
	}
	if strings.HasPrefix(q.Path, "sys/grove/kv/") || strings.HasSuffix(q.Path, "/archive/recover/secrets") {
		for _, field := range []string{"path", "from", "to"} {
			if path, ok := q.Data[field].(string); ok {
				first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
				add(first+"/", everything&^policy.Sudo)
			}
		}
	}
	return areas
}
