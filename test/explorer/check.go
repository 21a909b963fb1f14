package explorer

import (
	"encoding/json"
	"time"
)

// observation is what the last check has found out about a key.
type observation struct {
	works   bool
	rights  rights // of askedRights
	verdict verdict
	// repeatable is the last action of the key whose answer the server has stored.
	repeatable *action
	storedAt   time.Time
}

// verdict is the model's view of a key. A key visits all entrances when that changes.
type verdict struct {
	known  bool
	why    reason
	rights rights
	end    time.Time
}

// askedRights are those of rightsQuestions, in their order.
var askedRights = append([]rights{useSecrets, useProdSecrets, createChild, createOrphan, rotateSelf},
	applicationRights...)

var rightsQuestions = func() (questions []object) {
	for _, r := range askedRights {
		capability := "read"
		if r&(createChild|createOrphan|rotateSelf) != 0 {
			capability = "update"
		}
		questions = append(questions, object{"path": pathFor(r), "capability": capability})
	}
	return questions
}()

var plainRightsQuery = post("sys/grove/authorize", freeRightsQuestions())

func freeRightsQuestions() object {
	return object{"questions": rightsQuestions, "cost": 0, "charge": false}
}

// rightsQuery returns the question of a service for which t is meant.
func (w *world) rightsQuery(t *token) call {
	if !t.constrained() {
		return plainRightsQuery
	}
	audience := shopAudience
	if len(t.audience) > 0 {
		audience = t.audience[0]
	}
	return post("sys/grove/authorize", w.describeClient(freeRightsQuestions(), t.limits, audience))
}

// checkAll judges every credential after a step. All tokens are asked for their rights. The other
// entrances are visited by the actor, by the keys whose verdict has changed, and by one more key in
// turn. No check changes the state, so a thorough run finds all that another one finds.
func (w *world) checkAll(byHolder bool) {
	w.outcome += " " // keeps repeats out of the transcript
	for i, k := range w.keys {
		if k.value == "" {
			continue
		}
		seen := w.seen[k]
		if !k.jwt && !k.token.wrapping {
			w.checkRights(k, seen, byHolder)
		}
		now := verdict{known: true, why: w.refusal(k, k.token.home())}
		if now.why == admitted {
			now.rights, now.end = w.rightsOf(k.token), earlier(k.end, k.token.end)
		}
		if w.thorough || now != seen.verdict || k == w.actor || i == w.stepNumber%len(w.keys) {
			if k.token.hasBinding && now.why == admitted {
				w.visitAsThief(k, seen)
			}
			w.visitAll(k, seen)
		}
		seen.verdict = now
	}
	w.checkBills()
	w.checkCiphertexts()
	w.checkCertificates()
	w.checkRequests()
	w.checkCodes()
}

// checkRights asks for the rights of a key, which is free.
func (w *world) checkRights(k *key, seen *observation, byHolder bool) {
	r := w.send(w.rightsQuery(k.token).as(k.value))
	why := w.refusal(k, access{free: true, atShop: k.token.kind == consent})
	if seen.works && !r.ok() && why == admitted && byHolder && !w.actorMayStop(k.token) {
		w.fail("a holder stops a token outside of its reach", "%s gets %d %s", k.name, r.status, r.body)
	}
	seen.works, seen.rights = w.judge("rights", k, why, r.ok()), 0
	if !seen.works {
		return
	}
	var answer struct {
		Data struct{ Results []struct{ Allowed bool } }
	}
	w.node.check(json.Unmarshal(r.body, &answer))
	for i, result := range answer.Data.Results {
		if result.Allowed {
			seen.rights |= askedRights[i]
		}
	}
	if excess := seen.rights &^ w.rightsOf(k.token); excess != 0 {
		w.fail("rights: more than the model allows: "+excess.String(), "the credential is %s", k.name)
	}
}

func (w *world) actorMayStop(t *token) bool {
	// A batch token also ends with the last service token of its budget.
	return w.actor != nil && (w.reaches(w.actor.token, t) || t.batch && len(t.budgets) > 0)
}

func (w *world) visitAll(k *key, seen *observation) {
	switch t := k.token; {
	case k.jwt:
		w.introspect(k, false, false)
	case t.wrapping:
		if w.refusal(k, access{}) != admitted {
			w.unwrap(k)
		}
	default:
		w.visitFrom(k, false)
		if t.bound {
			w.visitFrom(k, true)
		}
		if a := seen.repeatable; a != nil && w.now.Sub(seen.storedAt) < 23*time.Hour {
			w.repeatStored(a, seen)
		}
	}
}

func (w *world) visitFrom(k *key, outside bool) {
	w.introspect(k, outside, false)
	w.checkCustomer(k, outside)
	w.askUserInfo(k, outside)
	if w.thorough || k == w.actor {
		w.askWhy(k, outside)
	}
	if k.token.isMetered() && w.refusal(k, access{outside: outside}) == admitted {
		return // only steps spend uses and budgets
	}
	for _, e := range entrances {
		for i, target := range e.targets {
			a := access{needs: target, outside: outside}
			if w.thorough || i == w.stepNumber%len(e.targets) && !w.skipsErrorPage(e, k, a) {
				w.visit(e, k, a)
			}
		}
	}
}

// skipsErrorPage leaves out most visits of a page that lack only the right. The error page costs as
// much as all other entrances together.
func (w *world) skipsErrorPage(e entrance, k *key, a access) bool {
	return e.name == "page" && w.stepNumber%5 != 0 && w.refusal(k, a) == lacksRight
}

// repeatStored repeats an action whose answer the server has stored, from both addresses.
func (w *world) repeatStored(a *action, seen *observation) {
	for _, outside := range []bool{false, true} {
		if outside && !a.by.token.bound {
			break
		}
		a.outside, a.call = outside, a.call.from(outside)
		successes := len(a.responses)
		if !w.perform(a) {
			w.tally.count("repeat", w.refusal(a.by, access{paid: true, outside: outside}), false)
		}
		if len(a.responses) > successes { // the route stores no answers
			seen.repeatable = nil
			return
		}
	}
}
