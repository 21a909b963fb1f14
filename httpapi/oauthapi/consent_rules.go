package oauthapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// maxShownRules is more than a person reads on the consent page. Further rules are only counted.
const maxShownRules = 100

// shownRule tells the person what a policy means, which its name does not.
type shownRule struct {
	Path         string   `json:"path"`
	Capabilities []string `json:"capabilities"`
}

// rulesOf returns the first rules of policies that the caller holds, and the number of the others.
func rulesOf(rq *request.Context, policies []string) (shown []shownRule, more int) {
	shown = []shownRule{}
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, name := range policies {
			p, _ := v.Rules().Policy(name) // a missing policy has no rules
			first := p.Rules[:min(len(p.Rules), maxShownRules-len(shown))]
			for _, r := range first {
				shown = append(shown, shownRule{acl.PatternText(&r), acl.CapabilityNames(r.Capabilities)})
			}
			more += len(p.Rules) - len(first)
		}
	})
	return shown, more
}
