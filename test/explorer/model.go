package explorer

import (
	"maps"
	"slices"
	"time"
)

// model says what each credential may do at most. The fields of the types that end in State are
// those that a backup holds.
type model struct {
	now       time.Time
	tokens    []*token
	keys      []*key
	entities  map[string]*entity // by ID
	locks     []*lock
	requests  []*accessRequest
	codes     []*code
	customers map[string]*budget // by name
	byThief   bool               // the present client lacks the key of the holders
	withdrawn bool               // the resource offers no policy that a person has granted
	clusterState
}

type clusterState struct {
	policies map[string]policy
	password password
}

// password is the present password of the userpass account.
type password struct {
	number int    // in fixture.passwords
	setBy  *token // nil for the administrator
}

// entity is a person or a machine.
type entity struct {
	id, holder string
	email      string // in its metadata
	disabled   bool
	wasStopped bool // disabled or offboarded, at any time
	// mayNeedPasscode is set if it was an admin before a rewind, which keeps it under the MFA enforcement.
	mayNeedPasscode bool
	entityState
}

type entityState struct {
	deleted bool
	groups  map[string]groups // by the mount that has reported them, or internalGroups
}

func (e *entity) allGroups() (all groups) {
	for _, g := range e.groups {
		all |= g
	}
	return all
}

// proof is what a login has proved. All tokens that a holder makes from the login share it.
type proof struct {
	account  *account
	passcode bool
}

// covers returns the groups of e that grant to the tokens of the login. The others only restrict.
func (p proof) covers(e *entity) (covered groups) {
	for source, g := range e.groups {
		if source != p.account.mount || p.account.reportsGroups {
			covered |= g
		}
	}
	if !p.passcode {
		covered &^= admins
	}
	return covered
}

// unlimited is the number of uses or generations of a token without such a limit.
const unlimited = 1 << 30

// limits pass to every token that a token makes.
type limits struct {
	inline   rights // what the inline rules leave
	hasRules bool
	bound    bool // to the inside address
	depth    int
	budgets  []*budget

	hasBinding      bool     // to the key of the holders
	scope, audience []string // nil stands for all names
	actors          []string // accessors, oldest first
}

var noLimits = limits{inline: allRights, depth: unlimited}

func (l limits) narrowed() bool { return l.hasRules || l.bound || l.depth < unlimited/2 }

func (l limits) constrained() bool {
	return l.hasBinding || l.scope != nil || l.audience != nil || l.actors != nil
}

type budget struct {
	requests, tokens, spent int
	customer                string // a customer's budget is the first one of its tokens
}

// token is a service token, a batch token or a wrapping token.
type token struct {
	accessor string
	policies []string
	// mayLackPolicies is set if the request has left the policies open. Their denies are then not
	// certain.
	mayLackPolicies bool
	owner           *entity // the token stops with it; nil if the token is detached
	hasIdentity     bool    // the policies of the owner's groups apply
	namedOnly       bool    // those policies only deny, because policies were named for it or an ancestor
	proof           proof
	ceiling         *token // the creator, if its rights limit this token
	rateHolder      *token // the token for which a rate limit counts the requests
	limits
	isLogin, batch, wrapping bool
	kind                     accessKind
	role                     *role  // nil unless a token role has issued it
	madeWith                 rights // the right that its creation needed
	maxEnd                   time.Time
	offboarded               bool // unlike a revocation, this outlasts a restore that revives credentials
	tokenState
}

type tokenState struct {
	parent  *token
	revoked bool
	// mistaken is set by a revocation that the administrator may undo. Other revocations still hold then.
	mistaken bool
	end      time.Time
	uses     int
	current  *key
}

// descendsFrom reports whether t is ancestor or below it.
func (t *token) descendsFrom(ancestor *token) bool {
	return t != nil && (t == ancestor || t.parent.descendsFrom(ancestor))
}

// reaches reports whether target is one of the own tokens of t. Machines that share an entity are
// limited to their trees, unless a policy grants more.
func (m *model) reaches(t, target *token) bool {
	actsForEntity := t.isLogin && (t.proof.account.person || m.rightsOf(t).has(reachEntity))
	return target.descendsFrom(t) || actsForEntity && target.owner == t.owner
}

// key is a secret that a holder has obtained: the value of a token, or a JWT that a token has
// fetched.
type key struct {
	name  string
	value string // empty while it is wrapped
	token *token
	jwt   bool
	// predecessor is the key that has obtained this one by rotating itself.
	predecessor *key
	content     *key // of a wrapping token, if the wrapped response has one
	keyState
}

type keyState struct {
	end time.Time // zero while the key lasts as long as its token
}

// lock suspends the tokens that one of its first three fields selects.
type lock struct {
	tree   *token
	owner  *entity
	group  groups
	name   string
	holder *token // nil for the administrator
	end    time.Time
	lifted bool
}

func (l *lock) covers(t *token) bool {
	if l.tree != nil {
		return t.descendsFrom(l.tree)
	}
	return t.owner != nil && (t.owner == l.owner || t.owner.allGroups()&l.group != 0)
}

// reason is the cause for which the model refuses a request.
type reason string

const (
	admitted      reason = ""
	isRevoked     reason = "it is revoked"
	isExpired     reason = "it has expired"
	isReplaced    reason = "its key has ended"
	isUsedUp      reason = "it has no uses left"
	isLocked      reason = "it is locked"
	ownerDisabled reason = "its holder is disabled"
	ownerDeleted  reason = "its holder is deleted"
	wrongAddress  reason = "it is bound to other addresses"
	lacksKey      reason = "its client lacks the key"
	wrongAudience reason = "it is for another audience"
	emptyBudget   reason = "its budget is empty"
	overRate      reason = "its holder has exhausted the rate"
	lacksRight    reason = "it lacks the right"
	outOfReach    reason = "the target is outside of its reach"
	beyondLimits  reason = "its limits forbid that"
	notOwnLogin   reason = "it is no own login of a person"
	ownRequest    reason = "the request is that of its holder"
	lacksApproval reason = "the request has no valid approval"
	requestEnded  reason = "the request has ended"
	isConfined    reason = "its kind works only at another entrance"
	isWithdrawn   reason = "its resource no longer offers it"
	codeEnded     reason = "the code has ended"
	lacksVerifier reason = "its client lacks the verifier"
)

var allReasons = []reason{
	isRevoked, isExpired, isReplaced, isUsedUp, isLocked, ownerDisabled, ownerDeleted, wrongAddress,
	lacksKey, wrongAudience, emptyBudget, overRate,
	lacksRight, outOfReach, beyondLimits,
	notOwnLogin, ownRequest, lacksApproval, requestEnded,
	isConfined, isWithdrawn, codeEnded, lacksVerifier,
}

// access describes a request.
type access struct {
	needs      rights
	free       bool // it works on an empty budget
	outside    bool // it comes from the outside address
	atShop     bool // the shop receives it, and not Grove's own API
	atUserInfo bool // the endpoint userinfo receives it
	paid       bool // its use was taken earlier, as for a repeat
}

// refusal returns the reason why the server must refuse a request with k.
func (m *model) refusal(k *key, a access) reason {
	t := k.token
	switch ended := m.endOf(t); {
	case ended == isRevoked || ended == isExpired:
		return ended
	case !k.end.IsZero() && !m.now.Before(k.end):
		return isReplaced
	case t.uses <= 0 && !a.paid:
		return isUsedUp
	case t.owner != nil && t.owner.deleted:
		return ownerDeleted
	case t.owner != nil && t.owner.disabled:
		return ownerDisabled
	case m.locked(t):
		return isLocked
	case t.bound && a.outside && !a.atUserInfo:
		return wrongAddress
	case t.hasBinding && m.byThief:
		return lacksKey
	case t.isConfinedFrom(a):
		return isConfined
	case t.isDetached():
		return isWithdrawn
	case m.withdrawn && (t.kind == consent || t.kind == exchanged):
		return isWithdrawn
	case a.atShop && !includes(t.audience, shopAudience):
		return wrongAudience
	case !a.free && !a.paid && slices.ContainsFunc(t.budgets, func(b *budget) bool { return b.spent >= b.requests }):
		return emptyBudget
	case a.needs != 0 && !m.rightsOf(t).has(a.needs):
		return lacksRight
	}
	return admitted
}

// endOf returns the reason why t has ended for good, by itself or with an ancestor.
func (m *model) endOf(t *token) reason {
	for up := t; up != nil; up = up.parent {
		switch {
		case up.revoked || up.mistaken || up.offboarded:
			return isRevoked
		case m.now.After(up.end):
			return isExpired
		}
	}
	return refuseIf(t.uses <= 0, isUsedUp)
}

func (m *model) locked(t *token) bool {
	return slices.ContainsFunc(m.locks, func(l *lock) bool { return !l.lifted && m.now.Before(l.end) && l.covers(t) })
}

// rightsOf returns the most that a living token may do now.
func (m *model) rightsOf(t *token) rights {
	if t.wrapping {
		return 0
	}
	grants, denies := m.grantsTo(t, "default"), rights(0)
	for _, name := range t.policies {
		grants |= m.grantsTo(t, name)
		if !t.mayLackPolicies {
			denies |= m.policy(name).denies
		}
	}
	if t.hasIdentity {
		for _, g := range groupDefinitions {
			if t.owner.allGroups()&g.group == 0 {
				continue
			}
			denies |= m.policy(g.policy).denies
			if !t.namedOnly && t.proof.covers(t.owner)&g.group != 0 {
				grants |= m.grantsTo(t, g.policy)
			}
		}
	}
	all := grants.withImplied() &^ denies & t.inline &^ t.proof.account.foreignTemplates()
	if t.ceiling != nil {
		all &= m.rightsOf(t.ceiling)
	}
	return all
}

// grantsTo returns what one of the policies of t grants to it.
func (m *model) grantsTo(t *token, policy string) rights {
	if !includes(t.scope, policy) {
		return 0
	}
	return m.policy(policy).grants
}

// policy returns the zero policy for one that is missing or has expired.
func (m *model) policy(name string) policy {
	if p := m.policies[name]; p.end.IsZero() || m.now.Before(p.end) {
		return p
	}
	return policy{}
}

// realEnd returns the time at which t ends, by itself or with an ancestor.
func realEnd(t *token) time.Time {
	if t.parent == nil {
		return t.end
	}
	return earlier(t.end, realEnd(t.parent))
}

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// spend records an admitted request. The server also charges some refused requests, so the model
// never counts more than the server.
func (t *token) spend(a access) {
	t.uses--
	for _, b := range t.budgets {
		if !a.free {
			b.spent++
		}
	}
}

// isMetered reports whether the requests of t use something up.
func (t *token) isMetered() bool { return t.uses < unlimited/2 || len(t.budgets) > 0 }

// backup is the state of the model at the time of a snapshot.
type backup struct {
	clusterState
	tokens   map[*token]tokenState
	keys     map[*key]keyState
	entities map[*entity]entityState
	spent    map[*budget]int
	budgets  map[*token][]*budget // they change when a key joins a customer
	locks    []*lock
}

func (m *model) save() *backup {
	b := &backup{
		clusterState: clusterState{maps.Clone(m.policies), m.password},
		tokens:       map[*token]tokenState{}, keys: map[*key]keyState{}, entities: map[*entity]entityState{},
		spent: map[*budget]int{}, budgets: map[*token][]*budget{},
	}
	for _, t := range m.tokens {
		b.tokens[t], b.budgets[t] = t.tokenState, t.budgets
		for _, budget := range t.budgets {
			b.spent[budget] = budget.spent
		}
	}
	for _, k := range m.keys {
		b.keys[k] = k.keyState
	}
	for _, e := range m.entities {
		b.entities[e] = entityState{e.deleted, maps.Clone(e.groups)}
	}
	for _, l := range m.locks {
		if !l.lifted && l.holder == nil {
			b.locks = append(b.locks, l)
		}
	}
	return b
}

// revive returns to a backup with its credentials. Renewals, locks, disabled entities, offboardings, plans and the
// spending of budgets outlast it. stored has the service tokens that the server had just before.
func (m *model) revive(b *backup, stored map[*token]bool) {
	m.clusterState = clusterState{maps.Clone(b.policies), b.password}
	for budget, spent := range b.spent {
		if budget.customer == "" && !slices.ContainsFunc(m.tokens,
			func(t *token) bool { return stored[t] && slices.Contains(t.budgets, budget) }) {
			budget.spent = min(budget.spent, spent)
		}
	}
	for _, l := range m.locks {
		if l.holder != nil && !stored[l.tree] {
			l.lifted = true
		}
	}
	for _, l := range b.locks {
		l.lifted = false
	}
	for _, t := range m.tokens {
		if state, ok := b.tokens[t]; ok {
			if t.end.After(state.end) { // the server lacks the renewals of a dead token, so this is an upper bound
				state.end = t.end
			}
			t.tokenState, t.budgets = state, b.budgets[t]
		} else {
			t.revoked = true
		}
	}
	for _, k := range m.keys {
		if state, ok := b.keys[k]; ok {
			k.keyState = state
		} else if !k.jwt {
			k.end = m.now
		}
	}
	for _, e := range m.entities {
		if state, ok := b.entities[e]; ok {
			e.entityState = entityState{state.deleted, maps.Clone(state.groups)}
		} else {
			e.groups = map[string]groups{}
		}
	}
}

// restore is revive, but the later revocations, spent uses, shortened lifetimes, rotations and changes of the
// password hold. A deleted entity returns without its tokens.
func (m *model) restore(b *backup, stored map[*token]bool) {
	present := m.save()
	m.revive(b, stored)
	m.password = present.password
	for t := range b.tokens {
		t.tokenState = present.tokens[t]
		t.revoked = t.revoked || (t.owner != nil && present.entities[t.owner].deleted && !t.owner.deleted)
	}
	for _, k := range m.keys {
		k.keyState = present.keys[k]
	}
}

// rewind returns to a moment of the archive. Beyond what outlasts a restore, the deletions of entities and policies
// and lost memberships hold.
func (m *model) rewind(moment *backup, stored map[*token]bool) {
	present := m.save()
	m.restore(moment, stored)
	maps.DeleteFunc(m.policies, func(name string, _ policy) bool { _, ok := present.policies[name]; return !ok })
	for _, e := range m.entities {
		e.deleted = present.entities[e].deleted
		for _, g := range present.entities[e].groups {
			e.mayNeedPasscode = e.mayNeedPasscode || g&admins != 0
		}
		for source := range e.groups {
			e.groups[source] &= present.entities[e].groups[source]
		}
	}
}
