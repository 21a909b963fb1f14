package acl

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/tokengrove/grove/fsm/policy"
)

// ignoredStanzaKeys are the valid keys of a stanza that have no effect in Grove.
var ignoredStanzaKeys = []string{"control_group", "mfa_methods", "subscribe_event_types"}

// Review returns a warning for each part of a policy that has no effect. It returns an error for a
// deny that would never apply, because ignoring it would leave the path open.
func Review(p *policy.Policy) (warnings []string, err error) {
	if len(p.Rules) == 0 {
		return []string{"this policy has no path: it grants nothing"}, nil
	}
	for _, r := range p.Rules {
		path := r.Path
		if r.Glob {
			path += "*"
		}
		switch template := strings.Contains(path, "{{"); {
		case template && r.Capabilities == policy.Deny:
			return nil, fmt.Errorf("path %q: a deny on a template would never hold, because Grove has no identities: deny a path without {{…}}", path)
		case template:
			warnings = append(warnings, fmt.Sprintf("path %q never matches: Grove has no identities to fill in its template", path))
		default:
			if why := unreachableReason(r.Path); why != "" {
				warnings = append(warnings, fmt.Sprintf("path %q %s", path, why))
			}
		}
	}
	return append(warnings, ignoredKeys(p.Text)...), nil
}

// unreachableReason returns the reason that no request can have this path, or "".
func unreachableReason(path string) string {
	switch {
	case strings.HasPrefix(path, "v1/"):
		return "never matches: paths in policies begin behind /v1/"
	case strings.Contains(path, "*"):
		return "never matches: * stands for anything only at the end, and + for one segment"
	case path != strings.TrimSpace(path):
		return "matches only names with that space at the beginning or the end"
	case strings.Contains(path, "//"):
		return "never matches: it has an empty segment"
	case !strings.HasPrefix(path, "/") && strings.Contains(path, "://"):
		return "never matches: it is the address of a server"
	}
	return ""
}

// ignoredKeys returns a warning for each key of a valid policy that has no effect.
func ignoredKeys(text string) (warnings []string) {
	list, err := parseObjects(text)
	if err != nil {
		return nil
	}
	for _, item := range list.Filter("path").Items {
		body, ok := item.Val.(*ast.ObjectType)
		if !ok {
			continue
		}
		for _, key := range ignoredStanzaKeys {
			if len(body.List.Filter(key).Items) > 0 {
				warnings = append(warnings, fmt.Sprintf("path %q: %s has no effect in Grove, and restricts nothing", pathOf(item), key))
			}
		}
	}
	return warnings
}
