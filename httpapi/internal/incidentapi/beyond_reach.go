package incidentapi

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// beyondReach lists what may go on working outside of Grove. Grove stores nothing about some of it, and so
// names it whenever the cluster could have issued it.
func beyondReach(
	rq *request.Context, s *token.Source, found *fsm.Descendants, undecided, older uint64,
) (all []wire.BeyondReach) {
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
	add(true, "undecided_batch", 0, "If the source has a long origin itself, like a service that often replaces its "+
		"own secret ID, further hops can hide it in a batch token. Then also end its login method.")
	add(true, "login", 0, "Logins with a role ID alone, with a password that the thief has set or read, or with a "+
		"no_store certificate start a new origin, and keep working. Change what the report lists. Then end their "+
		"tokens, starting with `grove incident show -method=METHOD -since=TIME`.")
	add(found.Untraced > 0, "untraced_login", found.Untraced, fmt.Sprintf("Tokens from AppRole and certificate logins "+
		"whose credential Grove has not recorded, such as all from before release 0.7.0, keep working: %d. Review "+
		"them with `grove incident show -method=METHOD`.", found.Untraced))
	add(found.WithoutOrigin.Total() > 0, "without_origin", found.WithoutOrigin.Total(),
		"Credentials that are too old to have an origin keep working: "+wire.CountsText(found.WithoutOrigin)+
			", and any orphan batch tokens of that age. `grove incident show -owner=NAME` finds those with an owner.")
	add(true, "jwt", 0, "Signed JWTs work until they expire wherever they are verified offline. Introspection and "+
		"the logins of this cluster refuse them.")
	add(found.Counts.Certificates > 0, "certificate", found.Counts.Certificates,
		"Certificates work at other systems until the ending revokes them, and until they expire where no CRL, "+
			"KRL or OCSP is read.")
	add(hasAuthority(rq.Cluster()), "unstored_certificate", 0,
		"Certificates of roles with no_store are not recorded. They work, also for logins, until they expire or "+
			"their issuer is revoked.")
	add(found.Roots > 0, "root_certificate", found.Roots,
		"No revocation list can end the root authorities that this source has generated. Replace those that you "+
			"no longer trust.")
	add(found.Counts.Leases > 0, "lease", found.Counts.Leases,
		"Leased credentials, such as database users, work at their systems until the ending revokes them.")
	intents := unansweredIntents(rq, s)
	add(len(intents) > 0, "plugin_intent", uint64(len(intents)), "The source has made "+describeIntents(intents)+".")
	add(true, "secret", 0, "Secrets that were read stay known, and changed policies, roles and users stay changed. "+
		"The report lists them.")
	return all
}

func hasAuthority(n request.Cluster) (found bool) {
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			found = found || mt.Type == "pki" || mt.Type == "ssh"
		}
	})
	return found
}
