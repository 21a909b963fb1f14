package acl

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
)

// lastingGrant describes the routes below a mount whose results stay valid after the token has ended.
type lastingGrant struct {
	patterns     []string
	capabilities policy.Capability
	result       string
}

const readSecrets = "a secret that its holder has read stays valid until it is changed"

var lastingGrants = []lastingGrant{
	{[]string{"static-creds/+", "export/*", "backup/+"}, policy.Read, readSecrets},
	{
		[]string{"role/+/secret-id", "role/+/custom-secret-id"}, policy.Create | policy.Update,
		"a secret ID stays valid until its own end",
	},
	{
		[]string{
			"issue/+", "sign/+", "sign-verbatim*", "root/sign-*", "issuer/+/issue/+", "issuer/+/sign*",
		},
		policy.Create | policy.Update, "a signature, or a certificate that is not tied to the token, stays valid",
	},
}

// OfferRisks returns a text for each rule of the policies that can amount to root, or that yields something
// that outlasts a token. It knows the mounts of api, but not the routes of plugins.
func OfferRisks(api API, ps []policy.Policy) (risks []string) {
	l := &linter{api: api, policies: ps}
	mounts := api.Mounts("")
	for _, r := range l.allRules() {
		if len(risks) >= maxWarnings {
			return append(risks, "further risks are omitted")
		}
		rule := fmt.Sprintf("policy %q, path %q", shorten(r.policy), r.written)
		if reason, _ := l.rootGrantOf(r); reason != "" {
			risks = append(risks, rule+" can amount to root, because "+reason)
		} else if result := l.lastingResult(r, mounts); result != "" {
			risks = append(risks, rule+" outlasts the token, because "+result)
		}
	}
	if l.exhausted() {
		risks = append(risks, "there are too many rules to judge all of them")
	}
	return risks
}

// lastingResult returns what r yields in one of the mounts that outlasts a token, or "".
func (l *linter) lastingResult(r *lintedRule, mounts []Mount) string {
	if r.denies() || !l.spend(len(mounts)) {
		return ""
	}
	for _, mount := range mounts {
		if _, overlaps := r.intersect(parseShape(mount.Path + "*")); !overlaps {
			continue
		}
		for _, g := range lastingGrantsOf(mount) {
			reaches := func(pattern string) bool {
				common, overlaps := r.intersect(parseShape(mount.Path + pattern))
				if !overlaps || !l.decidingRule(common.example()).grants() {
					return false
				}
				return mount.KVVersion != 0 || len(l.matchingRoutes(common, mount.Path, mount.Routes)) > 0
			}
			if r.Capabilities&g.capabilities != 0 && slices.ContainsFunc(g.patterns, reaches) {
				return g.result
			}
		}
	}
	return ""
}

func lastingGrantsOf(mount Mount) []lastingGrant {
	switch mount.KVVersion {
	case 1:
		return []lastingGrant{{[]string{"*"}, policy.Read, readSecrets}}
	case 2:
		return []lastingGrant{{[]string{"data/*"}, policy.Read, readSecrets}}
	}
	return lastingGrants
}
