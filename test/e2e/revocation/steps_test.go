package revocation

import "slices"

// maxPrimaries limits the moves of a seed, because starting a server is its most expensive step.
const maxPrimaries = 3

type step struct {
	name     string
	weight   int
	possible func(*run) bool // nil: always
	play     func(*run)
}

var steps = []step{
	{"issue", 4, nil, (*run).issue},
	{"renew", 3, (*run).hasLiveLease, (*run).renew},
	{"revoke a lease", 3, (*run).hasLiveLease, (*run).revokeLease},
	{"revoke a tree", 2, (*run).hasLiveToken, (*run).revokeTree},
	{"revoke a prefix", 2, nil, (*run).revokePrefix},
	{"end an incident", 2, (*run).hasLiveToken, (*run).endIncident},
	{"revoke a lease again and again", 3, func(r *run) bool {
		return r.hasLiveLease() && !r.databasesWork()
	}, (*run).revokeImpatiently},
	{"revoke while an earlier address fails", 4, func(r *run) bool {
		return r.hasLiveLease() && r.present.works() && !r.databasesWork()
	}, (*run).revokeDespiteEarlierAddress},

	{"pause a database", 1, (*run).hasWorkingServer, (*run).pause},
	{"cut a database off", 2, (*run).hasWorkingServer, (*run).cutOff},
	{"turn a database read-only", 2, (*run).hasWorkingServer, (*run).turnReadOnly},
	{"move the database", 3, func(r *run) bool {
		// Behind a balancer, the earlier address might never lead to the old primary again.
		return len(r.primaries()) < maxPrimaries && r.present.fault != paused && r.present.fault != balanced
	}, (*run).move},
	{"let the replica lag", 1, (*run).canUseReplica, (*run).lag},
	{"balance between the primary and its replica", 1, (*run).canUseReplica, (*run).balance},
	{"revoke at a lagging replica", 3, (*run).canUseReplica, (*run).revokeAtLaggingReplica},
	{"switch over behind one address", 2, (*run).canSwitchOver, (*run).switchOverBehindAddress},
	{"switch over to another address", 4, (*run).canSwitchOver, (*run).switchOverToNewAddress},
	{"lose a node", 1, func(r *run) bool { return r.lost == nil }, (*run).loseNode},
	{"lose a node inside a transaction", 3, func(r *run) bool { return len(r.repairs) == 0 }, (*run).loseNodeInTransaction},
	{"repair one fault", 2, func(r *run) bool { return len(r.repairs) > 0 }, (*run).repairOne},
}

// draw chooses one of the possible steps by their weights.
func (r *run) draw() step {
	var lots []step
	for _, s := range steps {
		if s.possible == nil || s.possible(r) {
			lots = append(lots, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	return pick(r.rng, lots)
}
