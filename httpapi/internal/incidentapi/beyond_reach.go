package incidentapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// beyondReach lists what may go on working outside of Grove. Grove stores nothing about some of it, and so
// names it whenever the cluster could have issued it.
func (l *listing) beyondReach(rq *request.Context, found *fsm.Descendants, used usedMounts) (all []wire.BeyondReach) {
	s, undecided, older, types := &l.source.Source, l.undecided.total, l.older.total, mountTypes(rq.Cluster())
	add := func(applies bool, kind string, count uint64, text string) {
		if applies {
			all = append(all, wire.BeyondReach{Kind: kind, Count: count, Text: text})
		}
	}
	add(undecided > 0, "undecided", undecided, fmt.Sprintf("Credentials that may descend from the source keep working: %d. "+
		"Their origins are too long or too old to tell, or they come from a former account of the owner. End a "+
		"suspicious one with a further incident that starts at an ID from its origin.", undecided))
	add(older > 0, "older_login", older, fmt.Sprintf("Logins of the source from before its time keep working: %d. "+
		"If one may be stolen, as with a laptop, end it with a further incident that starts at its accessor.", older))
	add(l.mayBeDeep(found), "undecided_batch", 0, "If the source has a long origin itself, like a service that often replaces its "+
		"own secret ID, further hops can hide it in a batch token. Then also end its login method.")
	ways := types.untracedLogins()
	add(ways != "", "login", 0, "Logins with "+ways+" keep working. The report lists them, with the commands that "+
		"find their tokens.")
	add(found.Untraced > 0, "untraced_login", found.Untraced, fmt.Sprintf("Tokens from AppRole and certificate logins "+
		"whose credential Grove has not recorded, such as all from before release 0.7.0, keep working: %d. Review "+
		"them with `grove incident show -method=METHOD`.", found.Untraced))
	add(found.WithoutOrigin.Total() > 0, "without_origin", found.WithoutOrigin.Total(),
		"Credentials that are too old to have an origin keep working: "+wire.CountsText(found.WithoutOrigin)+
			", and any orphan batch tokens of that age. `grove incident show -owner=NAME` finds those with an owner.")
	add(hasSigningKey(rq), "jwt", 0, "Signed JWTs work until they expire wherever they are verified offline. Introspection and "+
		"the logins of this cluster refuse them.")
	add(found.Counts.Certificates > 0, "certificate", found.Counts.Certificates,
		"Certificates work at other systems until the ending revokes them, and until they expire where no CRL, "+
			"KRL or OCSP is read.")
	add(types.hasAuthority(), "unstored_certificate", 0,
		"Certificates of roles with no_store are not recorded. They work, also for logins, until they expire or "+
			"their issuer is revoked.")
	add(found.Roots > 0, "root_certificate", found.Roots,
		"No revocation list can end the root authorities that this source has generated. Replace those that you "+
			"no longer trust.")
	add(found.Counts.Leases > 0, "lease", found.Counts.Leases,
		"Leased credentials, such as database users, work at their systems until the ending revokes them.")
	intents := unansweredIntents(rq, s)
	add(len(intents) > 0, "plugin_intent", uint64(len(intents)), "The source has made "+describeIntents(intents)+".")
	unlisted, text := used.unlistedIntents()
	add(unlisted > 0, "unlisted_plugin_intent", unlisted, "The source may have made some of the "+text+".")
	all = append(all, used.beyondReach()...)
	add(true, "secret", 0, "Secrets that were read stay known, and changed policies, roles and users stay changed. "+
		"The report lists them.")
	return all
}

// longOrigin is the number of steps from which an origin may lose the facts of further ones.
const longOrigin = 16

// mayBeDeep reports whether the source may stand so late in an origin that further hops hide it. A stolen token
// without a stored descendant can stand anywhere. Other sources stay visible through any number of like hops.
func (l *listing) mayBeDeep(found *fsm.Descendants) bool {
	return l.longestLine >= longOrigin || found.Total() == 0 && len(l.source.Tokens) > 0
}

func hasSigningKey(rq *request.Context) bool {
	for range rq.Scope().Settings().Below(idtoken.KeyPrefix) {
		return true
	}
	return false
}

// enabledTypes holds the types of the cluster's login methods and secrets engines.
type enabledTypes struct{ methods, engines map[string]bool }

func mountTypes(n request.Cluster) enabledTypes {
	t := enabledTypes{map[string]bool{}, map[string]bool{}}
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			if !strings.HasPrefix(namespace.NameOf(mt.Path), "auth/") {
				t.engines[mt.Type] = true
			} else if mt.Type != "token" {
				t.methods[mt.Type] = true
			}
		}
	})
	return t
}

func (t enabledTypes) hasAuthority() bool { return t.engines["pki"] || t.engines["ssh"] }

// untracedLogins names the credentials with which a login starts a new origin, or returns "" without a login method.
func (t enabledTypes) untracedLogins() string {
	var ways []string
	if len(t.methods) > 0 {
		ways = append(ways, "a password or key that the thief has set or read")
	}
	if t.methods["approle"] {
		ways = append(ways, "a role ID alone")
	}
	if t.methods["cert"] && t.engines["pki"] {
		ways = append(ways, "a no_store certificate")
	}
	return strings.Join(ways, ", or with ")
}
