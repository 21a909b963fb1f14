package revocation

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// expiryGrace is the time for which a user stays valid after its lease, with a second for rounding.
	expiryGrace = 6 * time.Second
	// intentLife is the time after which Grove gives up a creation that has not reported its result.
	intentLife = 2 * time.Minute
)

// admits reports whether a user logs in. Only a refusal of the credentials counts as no.
func (r *run) admits(s *server, user login) (bool, error) {
	session, err := r.dialect.logIn(s.Addr(), user)
	if err == nil {
		session.close()
		return true, nil
	}
	if r.dialect.refusesLogin(err) {
		return false, nil
	}
	return false, fmt.Errorf("logging in at %s as %s: %w", s.name, user.name, err)
}

// checkLogsIn judges the user of a live lease. It also shows that a later refusal is Grove's work.
func (r *run) checkLogsIn(l *lease) {
	admitted, err := r.admits(r.present, l.user)
	if admitted || time.Now().After(l.expires) {
		return
	}
	r.must(err)
	r.failf("the user of the live %s cannot log in at %s", l.name, r.present.name)
}

// observe asks Grove which leases are gone, and judges their users. A lease is gone if its lookup fails, and the
// list of revocations lacks it afterwards. observe returns what Grove says about the ended leases that are not gone.
func (r *run) observe() error {
	ending := filter(r.leases, func(l *lease) bool { return !l.gone && (l.revoked || time.Now().After(l.expires)) })
	if len(ending) == 0 {
		return nil
	}
	for _, l := range ending {
		if err := r.lookUp(l); err != nil {
			return err
		}
	}
	response := r.call(impatience, http.MethodGet, "sys/grove/revocations", r.cluster.Root, nil)
	if !succeeded(response) {
		return fmt.Errorf("the list of revocations: %s", describe(response))
	}
	var left []string
	for _, l := range ending {
		if l.gone = l.dead && !strings.Contains(response.Raw, l.id); l.gone {
			r.logf("Grove says that %s is gone", l.name)
		} else {
			left = append(left, l.name)
		}
	}
	r.checkGoneUsers()
	if len(left) > 0 {
		return fmt.Errorf("%q are left: %s", left, response.Raw)
	}
	return nil
}

// lookUp learns whether a lease is dead, or whether a renewal without an answer has extended it.
func (r *run) lookUp(l *lease) error {
	if l.dead {
		return nil
	}
	response := r.call(impatience, http.MethodPost, "sys/leases/lookup", r.cluster.Root, object{"lease_id": l.id})
	switch response.Status {
	case http.StatusBadRequest:
		l.dead = true
	case http.StatusOK:
		if l.revoked {
			r.failf("%s lives after its revocation: %s", l.name, response.Raw)
		}
		expires, err := time.Parse(time.RFC3339, response.Text("data", "expire_time"))
		r.must(err)
		if time.Until(expires) > briefTTL {
			l.expires = expires
		}
	default:
		return fmt.Errorf("the lookup of %s: %s", l.name, describe(response))
	}
	return nil
}

// checkGoneUsers judges each user whose lease is gone, once at each server. A paused server has its turn later.
func (r *run) checkGoneUsers() {
	for _, l := range r.leases {
		for _, s := range r.judgedServers() {
			if l.gone && !l.refusedBy[s] {
				r.checkGoneUser(l, s)
			}
		}
	}
}

func (r *run) checkGoneUser(l *lease, s *server) {
	admitted, err := r.admits(s, l.user)
	r.must(err)
	if admitted {
		r.failf("%s is gone, and its user logs in at %s", l.name, s.name)
	}
	r.tally["refused logins"]++
	if l.sessionAt == s {
		if _, err := l.session.run(r.dialect.ping); err == nil {
			r.failf("%s is gone, and its user keeps a session at %s", l.name, s.name)
		}
		l.sessionAt = nil
		r.tally["ended sessions"]++
	}
	r.checkRights(l, s)
	if l.refusedBy == nil {
		l.refusedBy = map[*server]bool{}
	}
	l.refusedBy[s] = true
}

// checkRights uses the views and functions of a user as a visitor. They read a table that only Grove's account may read.
func (r *run) checkRights(l *lease, s *server) {
	if len(l.objects) == 0 {
		return
	}
	session, err := r.dialect.logIn(s.Addr(), visitor)
	r.must(err)
	defer session.close()
	for _, query := range l.objects {
		_, err := session.run(query)
		if err == nil {
			r.failf("an object of the user of %s has the rights of Grove's account at %s: %s", l.name, s.name, query)
		}
		if !r.dialect.refusesQuery(err) {
			r.must(err)
		}
		r.tally["refused uses of objects"]++
	}
}

// awaitLockOut waits until the users of revoked leases cannot log in at the present server.
func (r *run) awaitLockOut(promise string, leases ...*lease) {
	r.await(promise, func() error {
		r.observe() // other leases may wait for a repair
		for _, l := range leases {
			if admitted, err := r.admits(r.present, l.user); admitted || err != nil {
				return errors.Join(fmt.Errorf("the user of %s logs in", l.name), err)
			}
		}
		return nil
	})
	r.logf("%s refuses the revoked users", r.present.name)
}

// settle repairs all faults, and then only watches. All ended leases must be gone within a minute, and brief ones too.
func (r *run) settle() {
	for len(r.repairs) > 0 {
		r.repairOne()
	}
	repaired := time.Now()
	r.await("after the last repair, all ended leases are gone", func() error {
		if err := r.observe(); err != nil {
			return err
		}
		if slices.ContainsFunc(r.leases, (*lease).awaitsExpiry) {
			return errors.New("a brief lease has not expired")
		}
		return nil
	})
	r.logf("all ended leases are gone, %.1f s after the last repair", time.Since(repaired).Seconds())
	for _, l := range r.leases {
		if !l.gone {
			r.checkLogsIn(l)
		}
	}
	r.checkGoneUsers()
	for _, s := range filter(r.servers, (*server).isReplica) {
		r.checkReplica(s)
	}
}

// catchUp ends the lag of a replica. Its replication must still work.
func (r *run) catchUp(replica *server) {
	if err := replica.pair.CatchUp(); err != nil {
		r.failf("%s no longer follows %s: %v", replica.name, replica.partner.name, err)
	}
	r.tally["working replications"]++
}

// checkReplica judges the users of gone leases at a replica, which may admit them only while it lags.
func (r *run) checkReplica(replica *server) {
	r.catchUp(replica)
	for _, l := range r.leases {
		if l.gone && !l.refusedBy[replica] {
			r.checkGoneUser(l, replica)
		}
	}
}

// awaitsExpiry reports whether a brief lease is not gone yet, or whether its user would still log in without the renewal.
func (l *lease) awaitsExpiry() bool {
	remaining := time.Until(l.firstExpiry)
	return !l.gone && (l.isBrief() || (remaining <= briefTTL && remaining > -expiryGrace))
}

// checkNoAccountIsLeft asks the servers for the accounts that may log in. That covers a user that a late statement has
// brought back, and one whose creation got no answer. Nobody has the password of the latter. If its node was lost,
// Grove begins its revocation only after intentLife, even if the token has ended.
func (r *run) checkNoAccountIsLeft() {
	check := func() error {
		for _, s := range r.judgedServers() {
			left := filter(r.administer(s, r.dialect.listLogins), func(name string) bool {
				return strings.HasPrefix(name, userPrefix)
			})
			if len(left) > 0 {
				return fmt.Errorf("%s has %q", s.name, left)
			}
		}
		return nil
	}
	for time.Since(r.lastUnanswered) < intentLife {
		if check() == nil {
			return
		}
		time.Sleep(10 * pollPause)
	}
	r.await("no user is left after all tokens have ended", check)
}
