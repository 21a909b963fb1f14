package explorer

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/combined"
)

// world is one run of a script: the server, the model, and what was observed so far.
type world struct {
	*fixture
	model
	tally    tally
	thorough bool // every credential visits every entrance after each step

	stepNumber int
	singly     bool // the step sends no combined requests, which cost four audit records for one
	actor      *key // of the present step; nil for the administrator and for logins
	outcome    string
	finding    *finding

	named    map[string]*key
	seen     map[*key]*observation
	actions  map[int]*action // those with an Idempotency-Key, by the number of their step
	rates    map[*token]int  // admitted requests for meteredPath
	backup   *backup
	snapshot state
	moment   *backup // of the archive; nil after a restore
	standby  state   // the own state of the other site
	mistake  *token  // revoked by mistake since the moment, or nil
	// mistakeID is the ID of that revocation.
	mistakeID string

	ciphertexts  []string
	certificates []*certificate
	serials      map[string]bool // of the certificates and the roots
}

// finding is a difference between the server and the model.
type finding struct {
	kind   string // is the same for all scripts that show one fault
	detail string
}

func newWorld(f *fixture, counts tally, thorough bool) *world {
	const scriptsPerNode = 200 // keeps the clock within proofLifetime
	if f.node == nil || f.node.scripts == scriptsPerNode {
		f.node = newNode(f)
	}
	f.node.reset(f.state)
	w := &world{
		fixture: f, standby: f.state, tally: counts, thorough: thorough,
		named: map[string]*key{}, seen: map[*key]*observation{}, actions: map[int]*action{}, rates: map[*token]int{},
		serials: map[string]bool{f.rootSerial: true},
	}
	w.now, w.entities, w.policies = f.node.now, map[string]*entity{}, maps.Clone(initialPolicies)
	w.customers = map[string]*budget{}
	for _, name := range customers {
		w.customers[name] = &budget{requests: plans[0].requests, tokens: plans[0].tokens, customer: name}
	}
	for holder, id := range f.entityIDs {
		w.addEntity(id, holder).email = emailOf(holder)
	}
	return w
}

func (w *world) addEntity(id, holder string) *entity {
	w.entities[id] = &entity{id: id, holder: holder, entityState: entityState{groups: map[string]groups{}}}
	return w.entities[id]
}

// fail records a finding, unless there is an earlier one.
func (w *world) fail(kind, format string, args ...any) {
	if w.finding == nil {
		w.finding = &finding{kind, fmt.Sprintf(format, args...)}
	}
}

// judge compares an answer of the server with the model's refusal, and returns wasAdmitted.
func (w *world) judge(what string, k *key, why reason, wasAdmitted bool) bool {
	if wasAdmitted && why != admitted {
		w.fail(what+": admitted although "+string(why), "the credential is %s", k.name)
	}
	w.tally.count(what, why, wasAdmitted)
	return wasAdmitted
}

// combines reports whether the present step uses combined requests.
func (w *world) combines() bool { return w.stepNumber%2 == 1 && !w.singly }

// atLocalListener reports whether the present step uses a listener with stale_reads. All writes go through
// the one node, so the model allows no more there.
func (w *world) atLocalListener() bool { return w.stepNumber%3 == 2 }

// neighbours surround a part. The model notices a part that gets their rights or their response.
var neighbours = []combined.Part{{Path: "auth/token/lookup-self", Token: root}}

// send passes the requests of every second step in combined requests, where they can be parts.
func (w *world) send(c call) *reply {
	w.node.claimPluginMounts()
	var h http.Handler = w.node.http
	switch {
	case !w.combines():
	case slices.Contains(c.headers, apitest.WrapHeader): // neighbours would create wrapping tokens
		h = combined.Handler{Next: h}
	default:
		h = combined.Handler{Next: h, Neighbours: neighbours}
	}
	r := serve(h, w.connect(c))
	if r.ok() && r.header.Get("X-Grove-Age-Ms") != "" {
		w.tally.count("local answer", admitted, true)
	}
	if r.status >= http.StatusInternalServerError {
		w.fail("the server fails", "%s: %d %s", c.path, r.status, r.body)
	}
	return r
}

// sendAsStep sends the request that the transcript shows the outcome of.
func (w *world) sendAsStep(c call) *reply {
	r := w.send(c)
	if w.outcome == "" {
		if w.outcome = fmt.Sprint(r.status); !r.ok() {
			w.outcome += fmt.Sprintf(" %.110s", strings.TrimSpace(string(r.body)))
		}
	}
	return r
}

// administer sends a request of the administrator, and reports whether it has succeeded.
func (w *world) administer(c call) bool { return w.sendAsStep(c.as(root)).ok() }

// mustAdminister sends a request of the administrator that nothing may refuse.
func (w *world) mustAdminister(c call) *reply {
	r := w.send(c.as(root))
	if !r.ok() {
		w.fail("the administrator is refused", "%s: %d %s", c.path, r.status, r.body)
	}
	return r
}

// isStored reports whether the server has a service token.
func (w *world) isStored(t *token) bool {
	return t.accessor != "" && w.send(post("auth/token/lookup-accessor", object{"accessor": t.accessor}).as(root)).ok()
}

// entityOf returns the entity that has the alias of an account, or nil.
func (w *world) entityOf(a *account) *entity {
	lookup := post("identity/lookup/entity", object{
		"alias_name": a.alias, "alias_mount_accessor": w.accessors[a.mount],
	})
	id := w.mustAdminister(lookup).envelope().Data.ID
	if id != "" && w.entities[id] == nil {
		return w.addEntity(id, a.holder)
	}
	return w.entities[id]
}

func (w *world) advance(d time.Duration) {
	if w.now.Add(d).UTC().Month() != w.now.UTC().Month() {
		for _, b := range w.customers {
			b.spent = 0
		}
	}
	w.now = w.now.Add(d)
	w.node.now = w.now
}

// addKey names a new key after the present step.
func (w *world) addKey(prefix string, k *key) *key {
	for k.name = fmt.Sprint(prefix, w.stepNumber); w.named[k.name] != nil; {
		k.name += "'"
	}
	w.named[k.name], w.seen[k], w.keys = k, &observation{}, append(w.keys, k)
	return k
}

// addToken records a new token with the key in a response.
func (w *world) addToken(t *token, e envelope) *key {
	t.accessor = e.Auth.Accessor + e.WrapInfo.WrappedAccessor
	t.current = w.addKey("t", &key{value: e.Auth.ClientToken + e.AccessToken, token: t})
	w.tokens = append(w.tokens, t)
	return t.current
}

const wrapTTL = 30 * time.Minute

// addWrappingToken records the wrapping token of a response, if it has one.
func (w *world) addWrappingToken(e envelope, maker *token, content *key) {
	if e.WrapInfo.Token != "" {
		t := &token{
			owner: maker.owner, wrapping: true, limits: noLimits,
			tokenState: tokenState{end: w.now.Add(wrapTTL), uses: 1},
		}
		t.hasBinding = maker.hasBinding
		w.tokens = append(w.tokens, t)
		w.addKey("w", &key{value: e.WrapInfo.Token, token: t, content: content})
	}
}

// delivery has the options that any request of a holder can have.
type delivery struct{ wrapped, idempotent, outside bool }

func (d delivery) String() (text string) {
	if d.wrapped {
		text += ", wrapped"
	}
	if d.idempotent {
		text += ", with an Idempotency-Key"
	}
	if d.outside {
		text += ", from " + outsideAddress
	}
	return text
}

// action is a request of a holder, with its meaning.
type action struct {
	name string
	by   *key
	call call
	access
	// forbidden returns a reason to refuse beyond those of the access. It may be nil.
	forbidden func() reason
	// succeeded reports whether a 2xx response means that the request had its effect. It may be nil.
	succeeded func(envelope) bool
	// effect updates the model, and returns the key in the response, if any. It may be nil.
	effect func(envelope) *key

	wrapped   bool
	responses []string // of its successes
}

// begin performs an action for the first time.
func (w *world) begin(a *action, d delivery) {
	a.outside, a.wrapped = d.outside, d.wrapped
	a.call = a.call.as(a.by.value).from(d.outside)
	if d.wrapped {
		a.call = a.call.with("X-Vault-Wrap-TTL", wrapTTL.String())
	}
	if d.idempotent {
		a.call = a.call.with("Idempotency-Key", fmt.Sprint("step-", w.stepNumber))
		w.actions[w.stepNumber] = a
	}
	if w.perform(a) && d.idempotent {
		w.seen[a.by].repeatable, w.seen[a.by].storedAt = a, w.now
	}
}

// perform sends and judges an action, and reports whether it has succeeded.
func (w *world) perform(a *action) bool {
	why := w.refusal(a.by, a.access)
	if why == admitted && a.forbidden != nil {
		why = a.forbidden()
	}
	r := w.sendAsStep(a.call)
	if r.header.Get("Idempotency-Replayed") != "" {
		return w.judgeRepeat(a, r)
	}
	e := r.envelope()
	if e.WrapInfo.Token != "" {
		// Even the answer to a free request must not become a stored token for free.
		w.judge("wrap", a.by, w.refusal(a.by, access{outside: a.outside}), true)
	} else if a.wrapped && !r.ok() {
		w.judge("wrap", a.by, why, false)
	}
	hadEffect := w.judge(a.name, a.by, why, r.ok() && (a.succeeded == nil || a.succeeded(e)))
	if !r.ok() {
		return false
	}
	a.by.token.spend(access{free: a.free && e.WrapInfo.Token == ""})
	a.responses = append(a.responses, string(r.body))
	var obtained *key
	if hadEffect && a.effect != nil {
		obtained = a.effect(e)
	}
	w.addWrappingToken(e, a.by.token, obtained)
	return true
}

// judgeRepeat judges a stored answer. It is free, but needs a credential that still works.
func (w *world) judgeRepeat(a *action, r *reply) bool {
	if r.ok() && !slices.Contains(a.responses, string(r.body)) {
		w.fail("repeat: the answer differs", "%s got %s", a.by.name, r.body)
	}
	return w.judge("repeat", a.by, w.refusal(a.by, access{paid: true, outside: a.outside}), r.ok())
}
