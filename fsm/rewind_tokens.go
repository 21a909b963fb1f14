package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// findPast returns the live token of the copy that t names, 0 if there is none. The proposer could not
// translate the keys of a token that the history had lost. replaced is as in TokenOfRevokedKey.
func (rw *Rewind) findPast(t Target) (_ forest.Ref, replaced *Rotation) {
	if !rw.namesKey(t) {
		return rw.past.tokens.findLive(t), nil
	}
	h, replaced := rw.past.TokenOfRevokedKey(rw.keyInPast(t.Token, t.Lineage), rw.past.meta.at)
	return rw.past.tokens.findLive(Target{Token: h}), replaced
}

// namesKey reports whether t has a key, and not the hash or the accessor of a token. The first key
// has the hash of its token.
func (rw *Rewind) namesKey(t Target) bool {
	return t.Lineage != token.Lineage{} || !t.Token.IsZero() && rw.past.tokens.findLive(t) == 0
}

// keyInPast translates a key of the history, unless a rotation that holds has brought it to the copy.
func (rw *Rewind) keyInPast(key token.Hash, l token.Lineage) token.Hash {
	rotations := rw.past.Rotations()
	if former, ok := rw.formerKeys[key]; ok && rotations.Of(key) == nil {
		return former
	}
	return rotations.KeyOrOrigin(key, l, rw.past.meta.at)
}

// pastTokens returns the live tokens of the copy.
func (rw *Rewind) pastTokens() (refs []forest.Ref) {
	rw.past.tokens.forest.WalkAlive(rw.past.meta.at, func(ref forest.Ref) bool {
		refs = append(refs, ref)
		return true
	})
	return refs
}

func (rw *Rewind) accessorOf(ref forest.Ref) token.Accessor {
	return new(rw.past.tokens.forest.Token(ref).Copy()).Accessor()
}

// findInHistory returns the counterpart of a token of the copy, 0 if it is dead.
func (rw *Rewind) findInHistory(ref forest.Ref) forest.Ref {
	return rw.history.tokens.findLive(Target{Accessor: rw.accessorOf(ref)})
}

// revival tells what a Rewind has undone for a token. The zero value is nothing.
type revival uint8

const (
	revivedKey   revival = 1 // the token lives in the history, with other keys
	revivedToken revival = 2
)

func (rw *Rewind) isRevived(ref forest.Ref) bool {
	return ref != 0 && rw.revived[rw.past.tokens.forest.Token(ref).Hash()] != 0
}

// undoes reports whether the effect of the step on a token is undone. An operator who undoes all that a
// token has done does not want that token back.
func (rw *Rewind) undoes(ref forest.Ref) bool {
	if s := &rw.step; s.byCaller && rw.accessorOf(ref) == s.Caller {
		s.Undone = s.Undone && s.Kind != ""
		return false
	}
	return rw.step.Undone
}

// countEnded runs a revocation on the copy, and adds its tokens to the step. It removes them at once:
// the history has audited their deaths.
func (rw *Rewind) countEnded(revoke func()) (n uint64) {
	f := rw.past.tokens.forest
	reclaim := func() {
		for f.PrefixRevocationPending() || f.SetRevocations().Pending() || f.Pending() {
			f.ApplyPrefixRevocations(reclaimStep)
			f.SetRevocations().Apply(reclaimStep)
			f.Reclaim(reclaimStep)
		}
	}
	reclaim()
	before := f.Len()
	revoke()
	reclaim()
	n = uint64(before - f.Len())
	rw.step.Tokens += n
	return n
}

// endTrees repeats or undoes the end of live tokens of the copy, with their descendants.
func (rw *Rewind) endTrees(kind LaterChangeKind, target string, refs ...forest.Ref) {
	if len(refs) == 0 {
		return
	}
	f := rw.past.tokens.forest
	if len(refs) > 1 && rw.step.Undone || len(refs) == 1 && rw.undoes(refs[0]) {
		for _, ref := range refs {
			rw.reviveTree(ref)
		}
	} else {
		rw.countEnded(func() {
			for _, ref := range refs {
				f.Revoke(ref)
			}
		})
	}
	rw.record(kind, target)
}

func (rw *Rewind) reviveTree(ref forest.Ref) {
	t := rw.past.tokens.forest.Token(ref)
	rw.revive(t)
	t.VisitDescendants(new(math.MaxInt), rw.revive)
}

// revive notes a token that is dead in the history and lives on in the copy.
func (rw *Rewind) revive(t forest.Token) {
	at := Target{Token: t.Hash()}
	if rw.revived[at.Token] != revivedToken && rw.history.tokens.findLive(at) == 0 && rw.past.tokens.findLive(at) != 0 {
		rw.step.Tokens++
		rw.reviveFrom(&rw.history.tokens, t)
	}
}

// reviveFrom takes the locks and the spent budgets of a token from the last history that has them.
func (rw *Rewind) reviveFrom(history *Tokens, t forest.Token) {
	past, h := &rw.past.tokens, t.Hash()
	rw.revived[h] = revivedToken
	for _, l := range history.holderLocks.on(h) {
		if ordered.At(past.holderLocks.byToken, l.tokenKey()) == nil && len(past.holderLocks.on(h)) < maxLocksOfToken {
			kept := *l
			kept.ref = past.forest.Find(h)
			past.holderLocks.put(&kept)
		}
	}
	past.budgets.table.KeepChain(&history.budgets.table, payingBudget(t))
}

func (rw *Rewind) keepEvent(e *Event) {
	if e.Type == EventTokenRevoked && e.Cause == causePrefix {
		rw.keepPrefix(e.Detail.Prefix)
	}
	if e.Token.IsZero() || e.Type == EventTokenCreated || e.Cause == causeOrphan {
		return
	}
	a := e.Token.Accessor()
	ref := rw.past.tokens.findLive(Target{Accessor: a})
	switch {
	case ref == 0:
	case e.Type == EventTokenRevoked:
		rw.endTrees(LaterRevocation, "token "+string(a), ref)
	case e.Type == EventTokenUsedUp:
		rw.endTrees(LaterUse, "token "+string(a), ref)
	case e.Type == EventTokenRenewed:
		rw.keepUses(new(e.Token.Record()))
	case e.Type == EventTokenRotated || e.Type == EventKeyRevoked:
		rw.keepRotation(ref)
	}
}

// keepUses gives a token of the copy no more uses and no later deadline than it has in the history.
func (rw *Rewind) keepUses(rec *token.Record) {
	f, ref := rw.past.tokens.forest, rw.past.tokens.findLive(Target{Accessor: rec.Accessor})
	if ref == 0 {
		return
	}
	t := f.Token(ref)
	shortened := rec.Deadline != 0 && rec.Deadline < t.Deadline()
	if !shortened && t.UsesLeft() <= rec.UsesLeft {
		return
	}
	if !rw.undoes(ref) {
		for t.UsesLeft() > rec.UsesLeft {
			t.Charge()
		}
		if shortened {
			f.Renew(ref, rec.Deadline, rec.Renewed, rec.LeaseTTL)
		}
		if t.UseLimited() && t.UsesLeft() == 0 {
			rw.countEnded(func() { f.Revoke(ref) })
		}
	} else if shortened {
		at, _ := slices.BinarySearchFunc(rw.earlyDeadlines, rec.Deadline+1,
			func(d earlyDeadline, at token.Instant) int { return cmp.Compare(d.at, at) })
		rw.earlyDeadlines = slices.Insert(rw.earlyDeadlines, at, earlyDeadline{rec.Deadline, t.Hash()})
	}
	rw.record(LaterUse, "token "+string(rec.Accessor))
}

// earlyDeadline is the deadline that an undone renewal has given a token in the history.
type earlyDeadline struct {
	at    token.Instant
	token token.Hash
}

// reviveExpired revives the tokens that have reached an undone deadline in the history. It comes
// before each command, which may remove them there, or revoke them on purpose.
func (rw *Rewind) reviveExpired() {
	for len(rw.earlyDeadlines) > 0 && rw.earlyDeadlines[0].at <= rw.history.meta.at {
		if ref := rw.past.tokens.findLive(Target{Token: rw.earlyDeadlines[0].token}); ref != 0 {
			rw.reviveTree(ref)
		}
		rw.earlyDeadlines = rw.earlyDeadlines[1:]
	}
}

// keepRotation gives a token of the copy the keys that it has in the history.
func (rw *Rewind) keepRotation(ref forest.Ref) {
	past, history := &rw.past.tokens, &rw.history.tokens
	h := past.forest.Token(ref).Hash()
	r, key := history.rotations.Of(h), h
	old := past.rotations.Of(h)
	if old != nil {
		key = old.Key
	}
	if r == nil || r.Token != h || old != nil && (*old == *r || old.At > r.At) {
		return
	}
	if _, isUndone := rw.formerKeys[r.Key]; isUndone {
		return // at most its overlap has ended since, which revokeRevivedKey repeats
	}
	if rw.record(LaterRotation, "token "+string(rw.accessorOf(ref))); rw.step.Undone { // also by its own accessor
		rw.revived[h], rw.formerKeys[r.Key], rw.formerKeys[hashOfEndedKey(key)] = revivedKey, key, key
		if old != nil {
			rw.formerKeys[hashOfEndedKey(old.Previous)], rw.formerKeys[hashOfEndedKey(old.Origin)] = old.Previous, old.Origin
		}
		return
	}
	rec := history.forest.Record(history.forest.Find(h))
	kept := *r
	if former, ok := rw.formerKeys[r.Previous]; ok && former != r.Previous {
		kept.PreviousEnd = 0 // an undone rotation has made that key
	}
	past.rotations.put(kept)
	past.forest.SetRotated(ref, rec.Hint, rec.Login.Issuers)
	if r.Key != key {
		rw.past.cubbyholes.removeToken(h)
	}
}

// revokeRevived repeats a revocation that has found its token dead in the history. ref may be 0.
func (rw *Rewind) revokeRevived(ref forest.Ref) {
	if rw.isRevived(ref) {
		rw.endTrees(LaterRevocation, "token "+string(rw.accessorOf(ref)), ref)
	}
}

func (rw *Rewind) revokeRevivedToken(c *RevokeToken) {
	if t := c.Target; rw.namesKey(t) {
		rw.revokeRevivedKey(RevokeKey{Caller: c.Caller, Key: t.Token, Lineage: t.Lineage})
	} else {
		rw.revokeRevived(rw.past.tokens.findLive(t))
	}
}

// revokeRevivedKey gives c the effect that it would have had in the copy.
func (rw *Rewind) revokeRevivedKey(c RevokeKey) {
	past := rw.past
	c.Key = rw.keyInPast(c.Key, c.Lineage)
	h, replaced := past.TokenOfRevokedKey(c.Key, past.meta.at)
	switch ref := past.tokens.findLive(Target{Token: h}); {
	case !rw.isRevived(ref) || c.Leaked && !past.AcceptsLeakReport(h, past.meta.at):
	case rw.step.Undone && rw.findInHistory(ref) != 0: // at most an overlap has ended, which is no end of the caller
		rw.record(LaterRevocation, "previous key of token "+string(rw.accessorOf(ref)))
	case !replaced.OutlivesKey(c.Caller.Token):
		rw.revokeRevived(ref)
	case replaced.Overlaps(past.meta.at):
		if !rw.undoes(ref) {
			c.apply(past, &applyContext{at: past.meta.at})
		}
		rw.record(LaterRevocation, "previous key of token "+string(rw.accessorOf(ref)))
	}
}

// revokeRevivedCaller ignores a key that has ended in the copy too, as a request with it is refused.
func (rw *Rewind) revokeRevivedCaller(key token.Hash) {
	ts := &rw.past.tokens
	h, _ := ts.rotations.Resolve(rw.keyInPast(key, token.Lineage{}), ts.meta.at)
	if ts.findLive(Target{Token: h}) != 0 {
		rw.revokeRevivedKey(RevokeKey{Caller: Caller{Token: h}, Key: key})
	}
}

// revokeRevivedLease handles the ID of a token's own lease. The caller was authorized for its path.
func (rw *Rewind) revokeRevivedLease(id string) {
	path, h, ok := ParseLeaseID(id)
	if ref := rw.past.tokens.findLive(Target{Token: h}); ok && ref != 0 &&
		rw.past.tokens.forest.Record(ref).Path == path {
		rw.revokeRevived(ref)
	}
}

// keepOrphaning repeats a RevokeOrphan. If the children cannot become orphans in the copy, they end too.
func (rw *Rewind) keepOrphaning(ref forest.Ref) {
	if ref == 0 || rw.findInHistory(ref) != 0 && !rw.isRevived(ref) {
		return
	}
	ts, target := &rw.past.tokens, "token "+string(rw.accessorOf(ref))+" without its children"
	if _, ok := ts.checkOrphaning(ref); !ok || rw.undoes(ref) {
		rw.endTrees(LaterRevocation, target, ref)
		return
	}
	rw.countEnded(func() { ts.forest.RevokeOrphan(ref) })
	rw.record(LaterRevocation, target)
}

// keepPrefix repeats the revocation of a source path. It always counts, because of the batch tokens.
func (rw *Rewind) keepPrefix(path string) {
	if rw.record(LaterRevocation, "prefix "+path); !rw.step.Undone {
		rw.countEnded(func() { rw.past.revokeTokensBelow(path) })
		return
	}
	for _, ref := range rw.pastTokens() {
		rw.revive(rw.past.tokens.forest.Token(ref))
	}
}

// keepFilter ends the tokens that a filter has selected in the history, and the revived ones that it
// would have selected. The copy lacks the later uses of the others, so they could look idle there.
func (rw *Rewind) keepFilter(text string, d filter.Dialect) {
	var refs []forest.Ref
	earlier := rw.step.revoked
	for row := range rw.history.tokens.forest.LiveView(0).RevokedTokens {
		if earlier--; earlier >= 0 {
			continue
		}
		if ref := rw.past.tokens.findLive(Target{Token: row.Token}); ref != 0 {
			refs = append(refs, ref)
		}
	}
	rw.endTrees(LaterRevocation, "filter "+text, append(refs, rw.matchRevived(text, d)...)...)
}

// matchRevived returns the revived tokens that a filter selects, with the entities of the history.
func (rw *Rewind) matchRevived(text string, d filter.Dialect) (refs []forest.Ref) {
	f, err := d.Parse(text)
	if err != nil || len(rw.revived) == 0 {
		return nil
	}
	ts := &rw.past.tokens
	env, matches := ts.environment(ts.meta.at), ts.forest.LiveView(ts.meta.at).NewSelection()
	env.Owners = rw.history.Owners()
	all := matches.All
	if matches.AddMatches(f, env) != nil { // none may escape a filter that is too costly here
		all = ts.forest.LiveView(ts.meta.at).Tokens
	}
	for ref := range all {
		if rw.isRevived(ref) {
			refs = append(refs, ref)
		}
	}
	return refs
}

// keepDeaths ends the tokens that are dead in the history for any reason that is not undone, such as a
// command in entries that are lost.
func (rw *Rewind) keepDeaths() {
	rw.reviveExpired()
	var dead []forest.Ref
	for _, ref := range rw.pastTokens() {
		if rw.revived[rw.past.tokens.forest.Token(ref).Hash()] != revivedToken && rw.findInHistory(ref) == 0 {
			dead = append(dead, ref)
		}
	}
	rw.step = rewindStep{}
	rw.endTrees(LaterRevocation, "", dead...)
}

// keepTokenStates takes the deaths, uses and keys of the tokens from the history, where no log tells them.
func (rw *Rewind) keepTokenStates() {
	rw.keepDeaths()
	for _, ref := range rw.pastTokens() {
		if there := rw.findInHistory(ref); there != 0 {
			rw.keepRotation(ref)
			rw.keepUses(new(rw.history.tokens.forest.Record(there)))
		}
	}
}
