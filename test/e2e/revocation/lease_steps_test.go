package revocation

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// anyToken returns a live token. It often makes a new one: a child or an orphan of another, or a child of the root.
func (r *run) anyToken() *token {
	if r.hasLiveToken() && r.oneIn(3) {
		return pick(r.rng, r.liveTokens())
	}
	t := &token{name: fmt.Sprintf("token %d", len(r.tokens)+1)}
	path, creator, origin := "auth/token/create", r.cluster.Root, "a child of the root token"
	if r.hasLiveToken() && !r.oneIn(3) {
		t.creator = pick(r.rng, r.liveTokens())
		creator, origin = t.creator.value, "a child of "+t.creator.name
		if t.orphan = r.oneIn(3); t.orphan {
			path, origin = "auth/token/create-orphan", "an orphan of "+t.creator.name
		}
	}
	response := r.insist(http.MethodPost, path, creator, object{"policies": []string{"app"}, "ttl": "2h"})
	t.value, t.accessor = response.Text("auth", "client_token"), response.Text("auth", "accessor")
	r.tokens = append(r.tokens, t)
	r.logf("%s is %s", t.name, origin)
	return t
}

func (r *run) issue() {
	r.issueOf(pick(r.rng, r.dialect.roles), pick(r.rng, []time.Duration{longTTL, briefTTL}))
}

// issueOf returns a new lease whose user has logged in, or nil if the present server has a fault and Grove fails.
func (r *run) issueOf(role role, ttl time.Duration) *lease {
	path := "database/creds/" + role.name
	if ttl == briefTTL {
		path += briefSuffix
	}
	l := &lease{name: fmt.Sprintf("lease %d", len(r.leases)+1), token: r.anyToken(), expires: time.Now().Add(ttl)}
	l.firstExpiry = l.expires
	var response grovetest.Response
	if r.present.works() {
		response = r.insist(http.MethodGet, path, l.token.value, nil)
	} else if response = r.call(impatience, http.MethodGet, path, l.token.value, nil); !succeeded(response) {
		r.logf("%s reads %s: %s", l.token.name, path, describe(response))
		r.lastUnanswered = time.Now()
		return nil
	}
	l.id = response.Text("lease_id")
	l.user = login{response.Text("data", "username"), response.Text("data", "password")}
	r.leases = append(r.leases, l)
	r.logf("%s gets %s: %s, with the user %s", l.token.name, l.name, l.id, l.user.name)
	r.checkLogsIn(l)
	if ttl == longTTL && r.present.works() {
		r.actAsUser(l, role)
	}
	return l
}

// actAsUser may create objects, and may leave a session open.
func (r *run) actAsUser(l *lease, role role) {
	if r.dialect.objects != nil && !role.isAdministrator && r.oneIn(2) {
		create, use := r.dialect.objects(strings.ReplaceAll(l.name, " ", "_"))
		_, err := r.dialect.runAs(r.present.Database, l.user, create)
		r.must(err)
		l.objects = use
		r.logf("the user of %s owns objects", l.name)
		r.checkRights(l, r.present)
	}
	if r.oneIn(2) {
		s, err := r.dialect.logIn(r.present.Addr(), l.user)
		r.must(err)
		r.t.Cleanup(s.close)
		statement := pick(r.rng, r.dialect.sessionStarts)
		_, err = s.run(statement)
		r.must(err)
		l.session, l.sessionAt = s, r.present
		r.logf("the user of %s keeps a session after %q", l.name, statement)
	}
}

// renew prefers a brief lease, because only its user would expire after a renewal that misses the server.
func (r *run) renew() {
	l := pick(r.rng, r.liveLeases())
	if brief := filter(r.liveLeases(), (*lease).isBrief); len(brief) > 0 {
		l = brief[len(brief)-1]
	}
	expires := time.Now().Add(longTTL)
	response := r.call(r.timeout(), http.MethodPost, "sys/leases/renew", l.token.value,
		object{"lease_id": l.id, "increment": longTTL.String()})
	r.logf("renew %s: %s", l.name, describe(response))
	if succeeded(response) {
		l.expires = expires
	} else if response.Status/100 == 4 && r.databasesWork() && !l.isBrief() {
		r.failf("the renewal of a live lease is refused")
	}
}

// revoke revokes the given leases by a route that takes sync. Success with sync says that their users are gone.
func (r *run) revoke(path string, body object, covered []*lease, sync bool) {
	if sync {
		body["sync"] = true
		response := r.call(r.timeout(), http.MethodPost, path, r.cluster.Root, body)
		r.logf("%s %v: %s", path, body, describe(response))
		if succeeded(response) {
			for _, l := range covered {
				l.revoked, l.gone = true, true
			}
			r.checkGoneUsers()
			return
		}
	}
	body["sync"] = false
	response := r.write(path, body)
	r.logf("%s %v: %s", path, body, describe(response))
	for _, l := range covered {
		l.revoked = true
	}
}

func (r *run) revokeOne(l *lease, sync bool) {
	r.logf("revoke %s", l.name)
	r.revoke("sys/leases/revoke", object{"lease_id": l.id}, []*lease{l}, sync)
}

func (r *run) revokeLease() { r.revokeOne(pick(r.rng, r.liveLeases()), r.oneIn(2)) }

// revokeImpatiently collects as many failed attempts in seconds as a long outage would. They must not delay
// the attempt after the repair.
func (r *run) revokeImpatiently() {
	l := pick(r.rng, r.liveLeases())
	end := time.Now().Add(2 * impatience)
	for tries := 0; tries < 10 && !l.gone && time.Now().Before(end); tries++ {
		r.revokeOne(l, true)
	}
}

// revokeDespiteEarlierAddress revokes the oldest lease, whose user most likely exists at several addresses.
func (r *run) revokeDespiteEarlierAddress() {
	l := r.liveLeases()[0]
	r.revokeOne(l, false)
	r.awaitLockOut("an earlier address that fails keeps no user alive at the present one", l)
}

func (r *run) revokePrefix() {
	if r.oneIn(5) {
		r.write("sys/leases/revoke-prefix/auth/token/create", nil)
		r.logf("revoke the prefix auth/token/create, which spares the orphans")
		r.endTokens(func(t *token) bool { return !t.orphan })
		return
	}
	prefix := "database/creds"
	if !r.oneIn(4) {
		prefix += "/" + pick(r.rng, r.dialect.roles).name
	}
	covered := filter(r.leases, func(l *lease) bool { return strings.HasPrefix(l.id, prefix+"/") })
	r.revoke("sys/leases/revoke-prefix/"+prefix, object{}, covered, r.oneIn(2))
}

func (r *run) revokeTree() { r.revokeTreeOf(pick(r.rng, r.liveTokens())) }

func (r *run) revokeTreeOf(top *token) {
	r.write("auth/token/revoke", object{"token": top.value})
	r.logf("revoke %s", top.name)
	r.endTokens(func(t *token) bool { return t.isInTreeOf(top) })
}

func (r *run) endIncident() {
	source := pick(r.rng, r.liveTokens())
	r.write(fmt.Sprintf("sys/grove/incidents/step-%d/end", r.step), object{"accessor": source.accessor})
	r.logf("end all that descends from %s", source.name)
	r.endTokens(func(t *token) bool { return t.descendsFrom(source) })
}
