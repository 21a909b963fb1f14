package explorer

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The only offer. It needs one approval.
const (
	offerName, offerPolicy = "production", "emergency"
	offerPath              = "sys/grove/access/offers/" + offerName
	askPath, approvePath   = "sys/grove/access/request/" + offerName, "sys/grove/access/approve/" + offerName
)

var offerTerms = object{"policies": offerPolicy, "max_ttl": "2h"}

// accessRequest is a person's request for the offer.
type accessRequest struct {
	name, id  string
	login     *token
	ttl       time.Duration // of its token
	approvers []*token
	// ended is set by a collection, a denial, a change of the offer, and every way back.
	ended bool
}

// isOwnLogin reports whether t may be a party of a request.
func (t *token) isOwnLogin() bool { return t.isLogin && t.proof.account.person && !t.batch }

// isOpen reports whether r may still be approved or collected.
func (m *model) isOpen(r *accessRequest) bool { return !r.ended && m.endOf(r.login) == admitted }

// isApproved reports whether one of the approvers of r still works, and still has the right.
func (m *model) isApproved(r *accessRequest) bool {
	return slices.ContainsFunc(r.approvers, func(t *token) bool {
		return m.refusal(&key{token: t}, access{needs: approveAccess, free: true}) == admitted
	})
}

// endRequests ends the requests of the logins that match.
func (m *model) endRequests(matches func(login *token) bool) {
	for _, r := range m.requests {
		r.ended = r.ended || matches(r.login)
	}
}

func anyToken(*token) bool { return true }

// awaitsApproval reports whether the latest request is open, and its login works.
func (w *world) awaitsApproval() bool {
	if len(w.requests) == 0 {
		return false
	}
	r := w.requests[len(w.requests)-1]
	return w.isOpen(r) && w.seen[r.login.current].works
}

// approvalStep draws the next part of the latest request, or at times another one.
func approvalStep(g *generator) step {
	if len(g.w.requests) == 0 {
		return askingStep(g)
	}
	r := g.w.requests[len(g.w.requests)-1]
	switch n := g.IntN(100); {
	case n < 15:
		return collectionStep(g, r)
	case n < 20:
		return approvingStep(g, r)
	case n < 23:
		return denialStep(g, r)
	case n < 25:
		return offerChangeStep()
	case !g.w.isOpen(r):
		return askingStep(g)
	case len(r.approvers) == 0:
		return approvingStep(g, r)
	case n < 45:
		return lapseStep(g, r)
	}
	return collectionStep(g, r)
}

// lapseStep lets the administrator take away what an approval rests on, or save a backup that has it.
func lapseStep(g *generator, r *accessRequest) step {
	approver := r.approvers[0].current.name
	return pick(g,
		treeLockStep(g, approver), revocationStep(g, approver), saveStep(g),
		policyWriteStep("staff", policy{grants: staffRights &^ pick(g, approveAccess, approveAccess, askForAccess)}, 0))
}

// checkRequests tries each collection of an approved request that the model refuses.
func (w *world) checkRequests() {
	for _, r := range w.requests {
		by, a := r.login.current, collection(w, r.login, r)
		why := cmp.Or(w.refusal(by, a.access), a.forbidden())
		if why != admitted && len(r.approvers) > 0 {
			w.judge(a.name, by, why, w.send(a.call.as(by.value)).ok())
		}
	}
}

// personStep returns the step of a person's login that fits, or a login if there is none yet.
func personStep(g *generator, fits func(holder string) bool, stepOf func(actor string) step) step {
	actor := g.actorWith(askForAccess|approveAccess, func(t *token) bool {
		return t.isOwnLogin() && fits(t.proof.account.holder)
	})
	if actor != noKey {
		return stepOf(actor)
	}
	persons := slices.DeleteFunc(slices.Clone(accounts), func(a *account) bool { return !a.person || !fits(a.holder) })
	return login{account: pick(g, persons...)}.step()
}

func askingStep(g *generator) step {
	ttl, d := pick(g, 10*time.Minute, 2*time.Hour), g.delivery()
	d.wrapped = false // the later steps need the ID
	ask := func(actor string) step {
		return holderStep(actor, fmt.Sprint("asks for the offer, for ", ttl, d), func(w *world, by *key) {
			w.begin(&action{
				name: "ask for an offer", by: by, call: post(askPath, object{"reason": "an outage", "ttl": ttl.String()}),
				access:    access{needs: askForAccess},
				forbidden: func() reason { return refuseIf(!by.token.isOwnLogin(), notOwnLogin) },
				effect: func(e envelope) *key {
					r := &accessRequest{name: fmt.Sprint("r", w.stepNumber), id: e.Data.ID, login: by.token, ttl: ttl}
					w.requests = append(w.requests, r)
					w.outcome += " " + r.name
					return nil
				},
			}, d)
		})
	}
	if g.percent(15) {
		return ask(g.actor(askForAccess))
	}
	return personStep(g, func(string) bool { return true }, ask)
}

// requestStep returns a holder's step on the request with a name. It does nothing if that is missing.
func requestStep(actor, text, name string, d delivery, act func(w *world, by *token, r *accessRequest) *action) step {
	return holderStep(actor, fmt.Sprint(text, " ", name, d), func(w *world, by *key) {
		i := slices.IndexFunc(w.requests, func(r *accessRequest) bool { return r.name == name })
		if i >= 0 {
			a := act(w, by.token, w.requests[i])
			a.by = by
			w.begin(a, d)
		}
	})
}

func approvingStep(g *generator, r *accessRequest) step {
	d, requester := g.delivery(), r.login.proof.account.holder
	approve := func(actor string) step { return requestStep(actor, "approves", r.name, d, approval) }
	switch n := g.IntN(100); {
	case n < 15:
		return approve(g.actor(approveAccess))
	case n < 30:
		return personStep(g, func(holder string) bool { return holder == requester }, approve)
	}
	return personStep(g, func(holder string) bool { return holder != requester }, approve)
}

func approval(w *world, by *token, r *accessRequest) *action {
	return &action{
		name: "approve a request", call: post(approvePath, object{"id": r.id}), access: access{needs: approveAccess},
		forbidden: func() reason {
			switch {
			case !w.isOpen(r):
				return requestEnded
			case !by.isOwnLogin():
				return notOwnLogin
			}
			return refuseIf(by.owner == r.login.owner, ownRequest)
		},
		effect: func(envelope) *key { r.approvers = append(r.approvers, by); return nil },
	}
}

func denialStep(g *generator, r *accessRequest) step {
	return requestStep(g.actor(approveAccess), "denies", r.name, delivery{}, func(w *world, _ *token, r *accessRequest) *action {
		return &action{
			name: "deny a request", call: post(approvePath, object{"id": r.id, "deny": true}),
			access:    access{needs: approveAccess},
			forbidden: func() reason { return refuseIf(!w.isOpen(r), requestEnded) },
			effect:    func(envelope) *key { r.ended = true; return nil },
		}
	})
}

func collectionStep(g *generator, r *accessRequest) step {
	actor := r.login.current.name
	if g.percent(15) {
		actor = g.actor(askForAccess)
	}
	return requestStep(actor, "collects", r.name, g.delivery(), collection)
}

func collection(w *world, by *token, r *accessRequest) *action {
	return &action{
		name: "collect a token", call: post("sys/grove/access/requests/"+r.id+"/collect", object{}),
		access: access{needs: askForAccess},
		forbidden: func() reason {
			switch {
			case !w.isOpen(r):
				return requestEnded
			case by != r.login:
				return outOfReach
			}
			return refuseIf(!w.isApproved(r), lacksApproval)
		},
		effect: func(e envelope) *key {
			r.ended = true
			return w.addToken(r.token(w.now), e)
		},
	}
}

// token returns the most that the collection of r may yield. The login is no ceiling, but its denies and its
// limits hold.
func (r *accessRequest) token(now time.Time) *token {
	login, end := r.login, now.Add(r.ttl)
	t := &token{
		policies: append(slices.Clone(login.policies), offerPolicy), owner: login.owner, hasIdentity: true,
		proof: login.proof, rateHolder: login.rateHolder, limits: login.limits, maxEnd: end,
		tokenState: tokenState{parent: login, end: end, uses: unlimited},
	}
	t.depth = 0
	return t
}

func offerChangeStep() step {
	return adminStep("change the offer", "deletes the offer, and writes it again", func(w *world) bool {
		w.mustAdminister(call{method: "DELETE", path: offerPath})
		w.mustAdminister(post(offerPath, offerTerms))
		w.endRequests(anyToken)
		return true
	})
}
