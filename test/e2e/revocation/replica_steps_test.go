package revocation

func (r *run) canUseReplica() bool { return r.dialect.replicate != nil && r.present.works() }

// canSwitchOver holds without faults, because a switchover is planned.
func (r *run) canSwitchOver() bool { return r.canUseReplica() && len(r.repairs) == 0 }

// replica returns the replica of the present server, and starts it at the first call.
func (r *run) replica() *server {
	primary := r.present
	if primary.partner == nil {
		primary.pair = r.dialect.replicate(r.t, primary.Database)
		replica := r.addServer(primary.pair.Replica)
		replica.pair, replica.partner = primary.pair, primary
		primary.partner = replica
		r.logf("%s is a replica of %s", replica.name, primary.name)
	}
	return primary.partner
}

// lag keeps the replica from applying changes. The repair may come while the primary is paused, so only
// checkReplica waits for the replica.
func (r *run) lag() {
	replica := r.replica()
	if replica.works() {
		replica.pair.Lag()
		r.addFault(replica, lagging, replica.pair.EndLag)
	}
}

// balance leads the connection's address to both servers in turn, or only to the replica. A list of hosts
// whose primary is down has the latter effect.
func (r *run) balance() {
	primary := r.present
	targets := []string{r.replica().Addr()}
	if r.oneIn(2) {
		targets = append(targets, primary.Addr())
	}
	primary.relay.rebalance(targets...)
	r.logf("the address leads to the replica, and to %d other servers", len(targets)-1)
	r.addFault(primary, balanced, func() { primary.relay.rebalance(primary.Addr()) })
}

// revokeAtLaggingReplica revokes users that the replica has never seen. It gets the next connection.
func (r *run) revokeAtLaggingReplica() {
	r.lag()
	role := pick(r.rng, r.dialect.roles)
	unseen := []*lease{r.issueOf(role, longTTL), r.issueOf(role, longTTL)}
	r.balance()
	for _, l := range unseen {
		r.revokeOne(l, r.oneIn(2))
	}
}

// switchOver exchanges the roles of the present server and its replica, and returns the new primary.
func (r *run) switchOver() *server {
	old, next := r.present, r.replica()
	r.catchUp(next)
	old.pair.SwitchOver()
	for _, l := range r.leases {
		if l.sessionAt == old {
			l.sessionAt = nil // Grove promises nothing about sessions at replicas
		}
	}
	r.logf("%s is the primary, and %s is its replica", next.name, old.name)
	return next
}

// switchOverBehindAddress leads new connections to the new primary. The open ones stay at the former one, if it
// keeps them. No revocation is under way, because read_only would not stop that of a superuser.
func (r *run) switchOverBehindAddress() {
	r.settle()
	old := r.present
	next := r.switchOver()
	next.relay, old.relay = old.relay, nil
	next.relay.redirect(next.Addr())
	r.present = next
	r.revokeUserOfFormerPrimary()
}

// switchOverToNewAddress points the connection at the new primary, so an earlier address leads to a replica.
// Like the usual tools, it ends the connections for the time of the switchover.
func (r *run) switchOverToNewAddress() {
	r.replica()
	var repairs []func()
	for _, address := range r.addresses {
		repairs = append(repairs, address.reset())
	}
	next := r.switchOver()
	for _, repair := range repairs {
		repair()
	}
	r.connect(next)
	if r.oneIn(3) {
		r.lag()
	}
	r.revokeUserOfFormerPrimary()
	if r.account.missingGrant != "" {
		r.administer(next, r.account.missingGrant)
		r.logf("Grove's account gets the right to look for users at the replica")
	}
}

func (r *run) revokeUserOfFormerPrimary() {
	if r.hasLiveLease() {
		r.revokeLease()
	}
}
