package explorer

import (
	"slices"
	"time"
)

// credentialKind is something that a holder can obtain.
type credentialKind string

const (
	serviceToken    credentialKind = "token"
	batchToken      credentialKind = "batch token"
	wrappingToken   credentialKind = "wrapping token"
	secretID        credentialKind = "secret ID"
	x509Certificate credentialKind = "X.509 certificate"
	sshCertificate  credentialKind = "SSH certificate"
	leasedSecret    credentialKind = "lease"
	signedJWT       credentialKind = "JWT"
)

// credential is the model of a theft's credential. The model forgets none, and no maker.
type credential struct {
	name    string
	kind    credentialKind
	secrets []string // all that work, the newest last; none while it is wrapped
	id      string   // its accessor, serial number or lease ID, if it has one

	maker     *credential // nil for a login with a proof from outside
	made      time.Time
	rotations []handover
	path      string // of the request that made it
	method    string // the mount of a login
	owner     string // the entity for which a token counts; see theft.owners

	parent  *credential // it ends with this token
	content *credential // of a wrapping token
	read    *secretRead // whose response a wrapping token has
	expires time.Time   // zero if it outlasts the script
	// gone is set when it has ended for another reason than an incident. It is then no longer judged.
	gone bool
	// endedByIncident is set when it must never work again.
	endedByIncident bool

	logsIn     bool  // a secret ID or certificate has logged in, so it must go on doing so
	repeatable *call // its last request with an Idempotency-Key
	lastJudged reason
}

// handover says that another token has received a key of a credential.
type handover struct {
	to *credential
	at time.Time
}

func (c *credential) secret() string { return c.secrets[len(c.secrets)-1] }

func (c *credential) canAct() bool {
	return len(c.secrets) > 0 && (c.kind == serviceToken || c.kind == batchToken)
}

// isOver reports whether c has ended, by itself or with its parent.
func (c *credential) isOver(now time.Time) bool {
	return c != nil && (c.gone || c.endedByIncident || !c.expires.IsZero() && now.After(c.expires) || c.parent.isOver(now))
}

// sources returns the credentials through which somebody has obtained c.
func (c *credential) sources(until time.Time) (all []handover) {
	if c.maker != nil {
		all = append(all, handover{c.maker, c.made})
	}
	for _, r := range c.rotations {
		if r.at.Before(until) {
			all = append(all, r)
		}
	}
	return all
}

// The manual promises an exact answer for origins within these bounds, and otherwise one that may be
// undecided. The model's chains lack the root token and its secret ID, with which the server's may start.
const (
	exactHops   = 56 - 2
	exactChains = 3
)

// measure returns the length of the longest chain of credentials that leads to c, and the number of chains.
func (c *credential) measure(until time.Time) (hops, chains int) {
	if c.maker == nil {
		chains = 1
	}
	for _, s := range c.sources(until) {
		h, n := s.to.measure(s.at)
		if s.at != c.made {
			h++ // a rotation is a hop of its own
		}
		hops, chains = max(hops, h), chains+n
	}
	return hops + 1, chains
}

// incident is what the operator has declared stolen. It has one of the first four fields.
type incident struct {
	method, path string
	owners       []string // an entity, those that were merged into it, and deleted ones that had its accounts
	start        *credential
	// accounts are those that the entity has had during the incident, by their mounts.
	accounts map[string]bool

	since  time.Time // zero for all times
	spared []*credential
	name   string
	ended  bool
}

// names reports whether c belongs to the source, whatever its time.
func (i *incident) names(c *credential) bool {
	return c == i.start || slices.Contains(i.owners, c.owner) ||
		i.method != "" && c.method == i.method || i.path != "" && c.path == i.path
}

// isHeldWithMaker reports whether the holder of c's maker is taken to hold c too: c is its login, or a token
// that counts for the same owner.
func (c *credential) isHeldWithMaker() bool {
	isToken := func(c *credential) bool { return c != nil && (c.kind == serviceToken || c.kind == batchToken) }
	return c.method != "" || isToken(c) && isToken(c.maker) && c.owner == c.maker.owner
}

// covers reports whether c was the thief's at a time. A token or its owner is compromised whatever the age of the
// token. A method or a path is compromised for what it issues after the theft.
func (i *incident) covers(c *credential, at time.Time) bool {
	return i.hasChain(c, at, i.names(c) && (!c.made.Before(i.since) || i.start != nil || i.owners != nil), false)
}

// coversRequest is covers for a request of c. The source is compromised for the later requests of all that it holds.
func (i *incident) coversRequest(c *credential, at time.Time) bool {
	return i.hasChain(c, at, !at.Before(i.since), false)
}

// hasChain reports whether some chain of credentials that leads to c has a stolen one and no spared one. Sparing
// a token does not spare the key that a thief has given it. isLate says that c is stolen if it belongs to the source.
func (i *incident) hasChain(c *credential, at time.Time, isLate, stolen bool) bool {
	if c == nil {
		return stolen
	}
	byRotation := func(r handover) bool { return r.at.Before(at) && i.hasChain(r.to, r.at, !r.at.Before(i.since), stolen) }
	makerIsLate := !c.made.Before(i.since) || isLate && c.isHeldWithMaker()
	return slices.ContainsFunc(c.rotations, byRotation) ||
		!slices.Contains(i.spared, c) && i.hasChain(c.maker, c.made, makerIsLate, stolen || isLate && i.names(c))
}

// isExact reports whether the origin of c tells the verdict. Further chains share one line, which does not tell
// to which of them a spared branch belongs.
func (i *incident) isExact(c *credential, at time.Time) bool {
	hops, chains := c.measure(at)
	if chains <= exactChains {
		return hops <= exactHops
	}
	return len(i.spared) == 0 && (hops+3)*(chains-2) <= exactHops
}

// mustCover reports whether the server must take c for the thief's.
func (i *incident) mustCover(c *credential, at time.Time) bool {
	return i.covers(c, at) && i.isExact(c, at)
}

// mayCover reports whether the server may take c for the thief's.
func (i *incident) mayCover(c *credential, at time.Time) bool { return i.widest(c, at).covers(c, at) }

// mustReport and mayReport are mustCover and mayCover for a request of c.
func (i *incident) mustReport(c *credential, at time.Time) bool {
	return i.coversRequest(c, at) && i.isExact(c, at)
}

func (i *incident) mayReport(c *credential, at time.Time) bool {
	return i.widest(c, at).coversRequest(c, at)
}

// widest spares nothing if the origin of c may have lost a branch before the operator spared it.
func (i *incident) widest(c *credential, at time.Time) *incident {
	widest := *i
	if !i.isExact(c, at) {
		widest.spared = nil
	}
	return &widest
}

// The reasons of a theft.
const (
	isContained   reason = "it is contained"
	wasEnded      reason = "an incident has ended it"
	lockedByOwner reason = "its owner has locked it"
	// unjudged allows both answers.
	unjudged reason = "the model does not judge it"
)

// theftModel says which credentials must work, and which must not.
type theftModel struct {
	credentials []*credential
	incident    *incident // nil unless one is contained or ended, and not released
	reads       []secretRead
	rewritten   map[string]time.Time // the last change of each secret
}

// secretRead is a response that had the value of a secret.
type secretRead struct {
	path string
	by   *credential
	at   time.Time
	// fetched is the time of the value, which for an unwrapping is earlier.
	fetched time.Time
}

// verdict returns the reason why the server must refuse c, or admitted if it must accept c.
func (m *theftModel) verdict(c *credential, now time.Time) reason {
	switch {
	case c.endedByIncident:
		return wasEnded
	case c.isOver(now):
		return unjudged
	case c.kind == signedJWT && m.verdict(c.maker, now) != admitted: // it works only while its token does
		return m.verdict(c.maker, now)
	case m.incident == nil || !m.incident.mayCover(c, now):
		return admitted
	case m.incident.mustCover(c, now):
		return isContained
	}
	return unjudged
}

// end ends what the incident covers. The other service tokens lose at most their parent.
func (m *theftModel) end(now time.Time) {
	verdicts := map[*credential]reason{}
	for _, c := range m.credentials {
		verdicts[c] = m.verdict(c, now)
	}
	for c, why := range verdicts {
		c.endedByIncident, c.gone = why == isContained || why == wasEnded, why == unjudged
		if why == admitted && c.kind == serviceToken && verdicts[c.parent] != admitted {
			c.detach()
		}
	}
}

// detach makes c an orphan. It keeps the deadlines of its ancestors, which may have limited its own.
func (c *credential) detach() {
	for ; c.parent != nil; c.parent = c.parent.parent {
		if !c.parent.expires.IsZero() {
			c.expires = earlier(c.expires, c.parent.expires)
		}
	}
}

// exposed returns the secrets that were read by the credentials that isThiefs selects. The value is true
// if the secret has not changed since.
func (m *theftModel) exposed(isThiefs func(*credential, time.Time) bool) map[string]bool {
	secrets := map[string]bool{}
	for _, r := range m.reads {
		if isThiefs(r.by, r.at) {
			secrets[r.path] = secrets[r.path] || !m.rewritten[r.path].After(r.fetched)
		}
	}
	return secrets
}
