package sysapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The fields with which OpenBao relaxes the checks of values in templates.
const (
	allowSlashesField   = "allow_slashes_in_identity_templates"
	allowWildcardsField = "allow_wildcards_in_identity_templates"
)

// activateTemplates makes the templates of a policy that is being written take effect. During an
// upgrade it does not, because the other release would decide differently.
func activateTemplates(rq *request.Context, p *policy.Policy) error {
	allowSlashes := rq.Fields.Boolean(allowSlashesField)
	if rq.Fields.Boolean(allowWildcardsField) {
		rq.Warn("%s has no effect in Grove: a value with * or + never matches", allowWildcardsField)
	}
	if !rq.Node.SupportsVersion(fsm.TemplatesVersion) {
		if allowSlashes {
			return request.Feature{Name: allowSlashesField, Since: fsm.TemplatesVersion}.Refusal()
		}
		return nil
	}
	if acl.Activate(p, allowSlashes); p.Templates != nil {
		for _, path := range p.Templates.Mounts {
			if rq.Scope().MountOf(path).Path != path {
				rq.Advise("No login method is enabled at %s, so the templates that name it have no value",
					request.QuoteName(path))
				break
			}
		}
	}
	return nil
}

// inactivePolicies returns the sorted names of the policies with inactive templates.
func inactivePolicies(rq *request.Context) (names []string) {
	for _, p := range rq.Scope().Policies() {
		if p.HasInactiveTemplates() {
			names = append(names, p.Name)
		}
	}
	return names
}

func listInactiveTemplates(rq *request.Context) (*wire.Response, error) {
	return wire.System(map[string]any{"policies": wire.OrEmpty(inactivePolicies(rq))}), nil
}

// warnOfInactiveTemplates adds a warning to a list of all policies.
func warnOfInactiveTemplates(rq *request.Context) {
	names := inactivePolicies(rq)
	if len(names) > 0 {
		rq.Warn("these policies are from a release without identities, "+
			"so their templates match nothing until they are written again: %s",
			request.QuoteNames(names))
	}
}
