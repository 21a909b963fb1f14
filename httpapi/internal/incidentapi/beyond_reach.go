package incidentapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// beyondReach lists what may go on working outside of Grove. Grove stores nothing about some of it, and so
// names it whenever the cluster could have issued it.
func beyondReach(rq *request.Context, found *fsm.Descendants) (all []wire.BeyondReach) {
	add := func(applies bool, kind string, count uint64, text string) {
		if applies {
			all = append(all, wire.BeyondReach{Kind: kind, Count: count, Text: text})
		}
	}
	add(true, "jwt", 0, "Signed JWTs work until they expire wherever they are verified offline, also at a JWT login "+
		"of this cluster. Introspection refuses them.")
	add(found.Counts.Certificates > 0, "certificate", found.Counts.Certificates,
		"Certificates work at other systems until the ending revokes them, and until they expire where no CRL, "+
			"KRL or OCSP is read.")
	add(hasAuthority(rq.Node), "unstored_certificate", 0,
		"Certificates of roles with no_store are not recorded. They work, also for logins, until they expire or "+
			"their issuer is revoked.")
	add(found.Roots > 0, "root_certificate", found.Roots,
		"No revocation list can end the root authorities that this source has generated. Replace those that you "+
			"no longer trust.")
	add(found.Counts.Leases > 0, "lease", found.Counts.Leases,
		"Leased credentials, such as database users, work at their systems until the ending revokes them.")
	add(true, "secret", 0, "Secrets that were read stay known, and changed policies, roles and users stay changed. "+
		"The report lists them.")
	return all
}

func hasAuthority(n *request.Node) (found bool) {
	n.Store.View(func(m *fsm.Machine) {
		for _, mt := range m.MountTable().All() {
			found = found || mt.Type == "pki" || mt.Type == "ssh"
		}
	})
	return found
}
