package explorer

import (
	"fmt"
	"net/url"
	"time"
)

// login is an attempt to log in with correct credentials.
type login struct {
	account *account
	groups  groups // that the directory or the provider has for the account
	// The passcode is sent with the login, or in a second request.
	passcodeInHeader, passcodeLater bool
	wrapped                         bool
	// exchanged sends the JWT to the token endpoint, with the first policy of its role as the scope.
	exchanged bool
}

func loginStep(g *generator) step {
	l := login{account: pick(g, g.accounts...)}
	if l.account.reportsGroups || l.account.mount == "jwt" {
		l.groups = g.groups()
	}
	if l.account.method != "oauth2" {
		l.passcodeInHeader = g.percent(30)
		l.passcodeLater = !l.passcodeInHeader && g.percent(30)
		// Without an accessor, a wrapped batch token looks like a wrapped demand for a passcode.
		l.wrapped = !l.passcodeLater && !l.account.batch && g.percent(8)
	}
	if l.account.method == "jwt" && l.account.policies != nil && !l.wrapped && !l.passcodeLater {
		l.exchanged = g.percent(20)
	}
	return l.step()
}

func (g *generator) groups() groups {
	return pick(g, 0, 0, admins, contractors, contractors, auditors, admins|contractors, contractors|auditors)
}

func (l login) step() step {
	text := fmt.Sprint("log in as ", l.account)
	if l.exchanged {
		text += " by an exchange"
	}
	if l.groups != 0 {
		text += fmt.Sprint(", member of ", l.groups.names())
	}
	if l.passcodeInHeader || l.passcodeLater {
		text += ", with a passcode"
	}
	if l.passcodeLater {
		text += " if asked"
	}
	return step{text: text + delivery{wrapped: l.wrapped}.String(), byHolder: true, play: l.play,
		simpler: func() (steps []step) {
			for _, other := range []login{{account: l.account}, {account: l.account, groups: l.groups}} {
				if other != l {
					steps = append(steps, other.step())
				}
			}
			return steps
		}}
}

func (l login) call(w *world) call {
	a := l.account
	path := "auth/" + a.mount + "/login"
	w.setDirectory(a, l.groups)
	switch a.method {
	case "userpass":
		return post(path+"/"+a.alias, object{"password": w.passwords[w.password.number].text})
	case "ldap", pluginAccount.method:
		return post(path+"/"+a.alias, object{"password": "password"})
	case "github":
		return post(path, object{"token": "token-of-" + a.alias})
	case "jwt":
		if l.exchanged {
			form := exchangeForm(w.jwtFor(a, l.groups))
			form["scope"] = a.policies[:1]
			return postForm(tokenEndpoint+"?mount="+a.mount+"&role="+a.role, form)
		}
		return post(path, object{"role": a.role, "jwt": w.jwtFor(a, l.groups)})
	case "approle":
		return post(path, object{"role_id": a.alias, "secret_id": w.secretIDs[a.role]})
	case "oauth2":
		return postForm(tokenEndpoint, url.Values{
			"grant_type": {"client_credentials"}, "client_id": {a.alias}, "client_secret": {w.secretIDs[a.role]},
		})
	case "kubernetes":
		return post(path, object{"role": a.role, "jwt": w.podToken})
	}
	c := post(path, object{"name": a.role})
	c.tls = w.connections.holder[0].state
	return c
}

// send logs in, and returns the last response.
func (l login) send(w *world) (e envelope, sentPasscode bool) {
	c := l.call(w)
	passcode := func() string {
		sentPasscode = true
		w.passTime(30 * time.Second) // a passcode works once
		return w.authenticators[l.account.holder].Code(w.now)
	}
	if l.passcodeInHeader {
		c = c.with("X-Vault-MFA", w.mfaMethod+":"+passcode())
	}
	if l.wrapped {
		c = c.with("X-Vault-Wrap-TTL", wrapTTL.String())
	}
	e = w.sendAsStep(c).envelope()
	if id := e.Auth.MFARequirement.ID; id != "" && l.passcodeLater {
		e = w.send(post("sys/mfa/validate",
			object{"mfa_request_id": id, "mfa_payload": object{w.mfaMethod: []string{passcode()}}})).envelope()
	}
	return e, sentPasscode
}

// passTime advances the clock within the step of a holder, who is not to blame for what expires.
func (w *world) passTime(d time.Duration) {
	w.advance(d)
	for _, seen := range w.seen {
		seen.works = false
	}
}

func (l login) play(w *world) {
	a := l.account
	e, sentPasscode := l.send(w)
	succeeded := e.Auth.ClientToken+e.AccessToken+e.WrapInfo.WrappedAccessor != ""
	known := len(w.entities)
	owner := w.entityOf(a)
	if owner == nil {
		if succeeded || l.groups&admins == 0 {
			w.fail("a correct login has no entity", "%s: %s", a, w.outcome)
		}
		return
	}
	before := owner.groups[a.mount]
	if a.reportsGroups {
		owner.groups[a.mount] = l.groups
	}
	needsPasscode := owner.allGroups()&admins != 0
	why := admitted
	switch {
	case owner.disabled:
		why = ownerDisabled
	case needsPasscode && !sentPasscode:
		why = lacksRight
	}
	if !w.judge("log in: "+a.method, &key{name: a.String()}, why, succeeded) {
		if len(w.entities) == known { // a first login creates its entity before it asks for a passcode
			owner.groups[a.mount] = before
		}
		hasAuthenticator := owner.id == w.entityIDs[a.holder]
		proves := hasAuthenticator && sentPasscode || !needsPasscode && !sentPasscode && !owner.mayNeedPasscode
		if why == admitted && proves && !w.mayBeDisabled(a) {
			w.fail("a correct login is refused", "%s: %s", a, w.outcome)
		}
		return
	}
	k := w.addToken(l.token(w, owner, sentPasscode), e)
	w.addWrappingToken(e, &token{owner: owner}, k)
	if e.AccessToken != "" {
		k.token.accessor = w.accessorOf(k.value)
	}
	w.checkFreshLogin(k)
}

// mayBeDisabled reports whether a restore may have disabled the present entity of an account,
// because an entity of its holder was disabled, or offboarded and deleted.
func (w *world) mayBeDisabled(a *account) bool {
	for _, e := range w.entities {
		if e.holder == a.holder && e.wasStopped && w.backup != nil {
			return true
		}
	}
	return false
}

func (l login) token(w *world, owner *entity, passcode bool) *token {
	t := &token{
		policies: l.account.policies, owner: owner, hasIdentity: true, proof: proof{l.account, passcode},
		limits:  noLimits,
		isLogin: true, batch: l.account.batch, maxEnd: w.now.Add(loginMaxTTL),
		tokenState: tokenState{end: w.now.Add(loginTTL), uses: unlimited},
	}
	t.rateHolder, t.hasBinding = t, l.account.bindsTokens
	if l.exchanged {
		t.scope = t.policies[:1]
	}
	// A password is one more credential that its author has made.
	if author := w.password.setBy; l.account.method == "userpass" && author != nil {
		t.limits = author.limits
	}
	return t
}

// checkFreshLogin requires that a new token has the rights of its role.
func (w *world) checkFreshLogin(k *key) {
	if k.value == "" || w.refusal(k, access{}) != admitted {
		return
	}
	var wanted, asked rights
	for _, name := range k.token.policies {
		wanted |= w.policy(name).grants.withImplied()
	}
	for _, r := range askedRights {
		asked |= r
	}
	seen := w.seen[k]
	w.checkRights(k, seen, false)
	if missing := wanted & asked & w.rightsOf(k.token) &^ seen.rights; !seen.works || missing != 0 {
		w.fail("a fresh login lacks the rights of its role", "%s works: %v, and lacks %v", k.name, seen.works, missing)
	}
}

func renewalStep(g *generator) step {
	increment, reported, d := pick(g, 30*time.Minute, 2*time.Hour, 24*time.Hour), g.groups(), g.delivery()
	d.wrapped, d.idempotent = false, false
	text := fmt.Sprintf("renews itself for %v, while a directory has %v%v", increment, reported.names(), d)
	return holderStep(g.actor(0), text, func(w *world, by *key) {
		t, a := by.token, by.token.proof.account
		w.setDirectory(a, reported)
		w.begin(&action{
			name: "renew", by: by, call: post("auth/token/renew-self", object{"increment": increment.String()}),
			access: access{free: true},
			effect: func(envelope) *key {
				t.end = earlier(w.now.Add(increment), t.maxEnd)
				if t.isLogin && (a.method == "ldap" || a.method == "github") {
					t.owner.groups[a.mount] = reported
				}
				return nil
			},
		}, d)
	})
}

// passwordStep changes the password of the userpass account, and logs in with the new one.
func passwordStep(g *generator) step {
	actor := g.actorWith(changePassword, func(t *token) bool { return !t.isLogin || g.percent(30) })
	return holderStep(actor, "changes the password of amy, and logs in with it", func(w *world, by *key) {
		next := password{1 - w.password.number, by.token}
		w.begin(&action{
			name: "change the password", by: by, access: access{needs: changePassword},
			call:   post("auth/userpass/users/amy/password", object{"password_hash": w.passwords[next.number].hash}),
			effect: func(envelope) *key { w.password = next; return nil },
		}, delivery{})
		if w.password == next {
			login{account: accounts[0]}.play(w)
		}
	})
}
