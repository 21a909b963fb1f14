package restore

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// FindPast returns the live token of the copy that t names, 0 if there is none. The proposer could not
// translate the keys of a token that the history had lost. replaced is as in TokenOfRevokedKey.
func (rw *Rewind) FindPast(t core.Target) (_ forest.Ref, replaced *core.Rotation) {
	if !rw.namesKey(t) {
		return rw.Past.Tokens.FindLive(t), nil
	}
	h, replaced := rw.Past.TokenOfRevokedKey(rw.keyInPast(t.Token, t.Lineage), rw.Past.Meta.At)
	return rw.Past.Tokens.FindLive(core.Target{Token: h}), replaced
}

// namesKey reports whether t has a key, and not the hash or the accessor of a token. The first key
// has the hash of its token.
func (rw *Rewind) namesKey(t core.Target) bool {
	return t.Lineage != token.Lineage{} || !t.Token.IsZero() && rw.Past.Tokens.FindLive(t) == 0
}

// keyInPast translates a key of the history, unless a rotation that holds has brought it to the copy.
func (rw *Rewind) keyInPast(key token.Hash, l token.Lineage) token.Hash {
	rotations := rw.Past.Rotations()
	if former, ok := rw.formerKeys[key]; ok && rotations.Of(key) == nil {
		return former
	}
	return rotations.KeyOrOrigin(key, l, rw.Past.Meta.At)
}

// pastTokens returns the live tokens of the copy.
func (rw *Rewind) pastTokens() (refs []forest.Ref) {
	rw.Past.Tokens.Forest.WalkAlive(rw.Past.Meta.At, func(ref forest.Ref) bool {
		refs = append(refs, ref)
		return true
	})
	return refs
}

// AccessorOf returns the accessor of a token of the copy.
func (rw *Rewind) AccessorOf(ref forest.Ref) token.Accessor {
	return new(rw.Past.Tokens.Forest.Token(ref).Copy()).Accessor()
}

// findInHistory returns the counterpart of a token of the copy, 0 if it is dead.
func (rw *Rewind) findInHistory(ref forest.Ref) forest.Ref {
	return rw.History.Tokens.FindLive(core.Target{Accessor: rw.AccessorOf(ref)})
}

// revival tells what a Rewind has undone for a token. The zero value is nothing.
type revival uint8

const (
	revivedKey   revival = 1 // the token lives in the history, with other keys
	revivedToken revival = 2
)

// IsRevived reports whether the end or the new key of a token of the copy is undone.
func (rw *Rewind) IsRevived(ref forest.Ref) bool {
	return ref != 0 && rw.Revived[rw.Past.Tokens.Forest.Token(ref).Hash()] != 0
}

// undoes reports whether the effect of the step on a token is undone. An operator who undoes all that a
// token has done does not want that token back.
func (rw *Rewind) undoes(ref forest.Ref) bool {
	if s := &rw.Step; s.byCaller && rw.AccessorOf(ref) == s.Caller {
		s.Undone = s.Undone && s.Kind != ""
		return false
	}
	return rw.Step.Undone
}

// CountEnded runs a revocation on the copy, and adds its tokens to the step. It removes them at once:
// the history has audited their deaths.
func (rw *Rewind) CountEnded(revoke func()) (n uint64) {
	f := rw.Past.Tokens.Forest
	RemoveDeadTokens(rw.Past)
	before := f.Len()
	revoke()
	RemoveDeadTokens(rw.Past)
	n = uint64(before - f.Len())
	rw.Step.Tokens += n
	return n
}

// RemoveDeadTokens removes all revoked tokens of a private machine.
func RemoveDeadTokens(m *core.Machine) {
	f := m.Tokens.Forest
	for f.PrefixRevocationPending() || f.SetRevocations().Pending() || f.Pending() {
		f.ApplyPrefixRevocations(core.ReclaimStep)
		f.SetRevocations().Apply(core.ReclaimStep)
		f.Reclaim(core.ReclaimStep)
	}
}

// EndTrees repeats or undoes the end of live tokens of the copy, with their descendants.
func (rw *Rewind) EndTrees(kind LaterChangeKind, target string, refs ...forest.Ref) {
	if len(refs) == 0 {
		return
	}
	f := rw.Past.Tokens.Forest
	if len(refs) > 1 && rw.Step.Undone || len(refs) == 1 && rw.undoes(refs[0]) {
		for _, ref := range refs {
			rw.reviveTree(ref)
		}
	} else {
		rw.CountEnded(func() {
			for _, ref := range refs {
				f.Revoke(ref)
			}
		})
	}
	rw.Record(kind, target)
}

func (rw *Rewind) reviveTree(ref forest.Ref) {
	t := rw.Past.Tokens.Forest.Token(ref)
	rw.revive(t)
	t.VisitDescendants(new(math.MaxInt), rw.revive)
}

// NoteBytes is the most memory that an undo needs for a lost token beside its copies. The Rewind allocates
// revivalBytes of that, and the undo the rest once the command has ended.
const (
	NoteBytes    = 512
	revivalBytes = 128
)

// reserveForRevival reports whether the notes of a further token fit. It asks only now and then.
func (rw *Rewind) reserveForRevival() bool {
	const step = 4096
	if len(rw.Revived)%step != step-1 {
		return rw.err == nil
	}
	return rw.Reserve(int64(step*NoteBytes + len(rw.Lost)*(NoteBytes-revivalBytes)))
}

// revive notes a token that is dead in the history and lives on in the copy.
func (rw *Rewind) revive(t forest.Token) {
	at := core.Target{Token: t.Hash()}
	if rw.Revived[at.Token] != revivedToken && rw.History.Tokens.FindLive(at) == 0 && rw.Past.Tokens.FindLive(at) != 0 &&
		rw.reserveForRevival() {
		rw.Step.Tokens++
		rw.reviveFrom(&rw.History.Tokens, t)
		if rw.Config.Mode == RewindForUndo && rw.IsMistake() {
			rw.Lost = append(rw.Lost, at.Token)
		}
	}
}

// reviveFrom takes the locks and the spent budgets of a token from the last history that has them.
func (rw *Rewind) reviveFrom(history *core.Tokens, t forest.Token) {
	past, h := &rw.Past.Tokens, t.Hash()
	rw.Revived[h] = revivedToken
	for _, l := range history.HolderLocks.On(h) {
		if ordered.At(past.HolderLocks.ByToken, l.TokenKey()) == nil && len(past.HolderLocks.On(h)) < core.MaxLocksOfToken {
			kept := *l
			kept.Ref = past.Forest.Find(h)
			past.HolderLocks.Put(&kept)
		}
	}
	past.Budgets.Table.KeepChain(&history.Budgets.Table, core.PayingBudget(t))
}

func (rw *Rewind) keepEvent(e *core.Event) {
	if e.Type == core.EventTokenRevoked && e.Cause == core.CausePrefix {
		rw.keepPrefix(e.Detail.Prefix)
	}
	if e.Type == core.EventNamespaceChanged {
		rw.noteReplacement(e.Detail)
	}
	if e.Token.IsZero() || e.Type == core.EventTokenCreated || e.Cause == core.CauseOrphan {
		return
	}
	a := e.Token.Accessor()
	ref := rw.Past.Tokens.FindLive(core.Target{Accessor: a})
	switch {
	case ref == 0:
	case e.Type == core.EventTokenRevoked:
		rw.EndTrees(LaterRevocation, "token "+string(a), ref)
	case e.Type == core.EventTokenUsedUp:
		rw.EndTrees(LaterUse, "token "+string(a), ref)
	case e.Type == core.EventTokenRenewed:
		rw.keepRenewal(ref, e.Token.Record())
	case e.Type == core.EventTokenRotated || e.Type == core.EventKeyRevoked:
		rw.keepRotation(ref)
	}
}

// keepUses gives a token of the copy no more uses and no later deadline than it has in the history.
func (rw *Rewind) keepUses(rec *token.Record) {
	f, ref := rw.Past.Tokens.Forest, rw.Past.Tokens.FindLive(core.Target{Accessor: rec.Accessor})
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
			rw.CountEnded(func() { f.Revoke(ref) })
		}
	} else if shortened {
		at, _ := slices.BinarySearchFunc(rw.earlyDeadlines, rec.Deadline+1,
			func(d earlyDeadline, at token.Instant) int { return cmp.Compare(d.at, at) })
		rw.earlyDeadlines = slices.Insert(rw.earlyDeadlines, at, earlyDeadline{rec.Deadline, t.Hash()})
	}
	rw.Record(LaterUse, "token "+string(rec.Accessor))
}

// earlyDeadline is the deadline that an undone renewal has given a token in the history.
type earlyDeadline struct {
	at    token.Instant
	token token.Hash
}

// reviveExpired revives the tokens that have reached an undone deadline in the history. It comes
// before each command, which may remove them there, or revoke them on purpose.
func (rw *Rewind) reviveExpired() {
	for len(rw.earlyDeadlines) > 0 && rw.earlyDeadlines[0].at <= rw.History.Meta.At {
		if ref := rw.Past.Tokens.FindLive(core.Target{Token: rw.earlyDeadlines[0].token}); ref != 0 {
			rw.reviveTree(ref)
		}
		rw.earlyDeadlines = rw.earlyDeadlines[1:]
	}
}

// keepRotation gives a token of the copy the keys that it has in the history.
func (rw *Rewind) keepRotation(ref forest.Ref) {
	past, history := &rw.Past.Tokens, &rw.History.Tokens
	h := past.Forest.Token(ref).Hash()
	r, key := history.Rotations.Of(h), h
	old := past.Rotations.Of(h)
	if old != nil {
		key = old.Key
	}
	if r == nil || r.Token != h || old != nil && (*old == *r || old.At > r.At) {
		return
	}
	if _, isUndone := rw.formerKeys[r.Key]; isUndone {
		return // at most its overlap has ended since, which RevokeRevivedKey repeats
	}
	if rw.Record(LaterRotation, "token "+string(rw.AccessorOf(ref))); rw.Step.Undone { // also by its own accessor
		rw.Revived[h], rw.formerKeys[r.Key], rw.formerKeys[core.HashOfEndedKey(key)] = revivedKey, key, key
		if old != nil {
			rw.formerKeys[core.HashOfEndedKey(old.Previous)] = old.Previous
			rw.formerKeys[core.HashOfEndedKey(old.Origin)] = old.Origin
		}
		return
	}
	rec := history.Forest.Record(history.Forest.Find(h))
	kept := *r
	if former, ok := rw.formerKeys[r.Previous]; ok && former != r.Previous {
		kept.PreviousEnd = 0 // an undone rotation has made that key
	}
	past.Rotations.Put(kept)
	past.Forest.SetRotated(ref, rec.Hint, rec.Login.Issuers)
	if rec.Login.Origin != "" {
		past.Forest.SetOrigin(ref, rec.Login.Origin)
	}
	if r.Key != key {
		for _, hook := range rw.Past.Hooks.KeyReplaced {
			hook(rw.Past, h)
		}
	}
}

// revokeRevived repeats a revocation that has found its token dead in the history. ref may be 0.
func (rw *Rewind) revokeRevived(ref forest.Ref) {
	if rw.IsRevived(ref) && rw.reaches(ref) {
		rw.EndTrees(LaterRevocation, "token "+string(rw.AccessorOf(ref)), ref)
	}
}

// RevokeRevivedToken repeats a revocation for a token that only the copy has.
func (rw *Rewind) RevokeRevivedToken(c *core.RevokeToken) {
	if t := c.Target; rw.namesKey(t) {
		rw.RevokeRevivedKey(core.RevokeKey{Caller: c.Caller, Key: t.Token, Lineage: t.Lineage})
	} else {
		rw.revokeRevived(rw.Past.Tokens.FindLive(t))
	}
}

// RevokeRevivedKey gives c the effect that it would have had in the copy.
func (rw *Rewind) RevokeRevivedKey(c core.RevokeKey) {
	past := rw.Past
	c.Key = rw.keyInPast(c.Key, c.Lineage)
	h, replaced := past.TokenOfRevokedKey(c.Key, past.Meta.At)
	switch ref := past.Tokens.FindLive(core.Target{Token: h}); {
	case !rw.IsRevived(ref) || c.Leaked && !past.AcceptsLeakReport(h, past.Meta.At):
	case rw.Step.Undone && rw.findInHistory(ref) != 0: // at most an overlap has ended, which is no end of the caller
		rw.Record(LaterRevocation, "previous key of token "+string(rw.AccessorOf(ref)))
	case !replaced.OutlivesKey(c.Caller.Token):
		rw.revokeRevived(ref)
	case replaced.Overlaps(past.Meta.At):
		if !rw.undoes(ref) {
			c.Apply(past, &core.ApplyContext{At: past.Meta.At})
		}
		rw.Record(LaterRevocation, "previous key of token "+string(rw.AccessorOf(ref)))
	}
}

// RevokeRevivedCaller ignores a key that has ended in the copy too, as a request with it is refused.
func (rw *Rewind) RevokeRevivedCaller(key token.Hash) {
	ts := &rw.Past.Tokens
	h, _ := ts.Rotations.Resolve(rw.keyInPast(key, token.Lineage{}), ts.Meta.At)
	if ts.FindLive(core.Target{Token: h}) != 0 {
		rw.RevokeRevivedKey(core.RevokeKey{Caller: core.Caller{Token: h}, Key: key})
	}
}

// RevokeRevivedLease handles the ID of a token's own lease. The caller was authorized for its path.
func (rw *Rewind) RevokeRevivedLease(id string) {
	path, h, ok := core.ParseLeaseID(id)
	if ref := rw.Past.Tokens.FindLive(core.Target{Token: h}); ok && ref != 0 &&
		namespace.NameOf(rw.Past.Tokens.Forest.Record(ref).Path) == namespace.NameOf(path) {
		rw.revokeRevived(ref)
	}
}

// KeepOrphaning repeats a RevokeOrphan. If the children cannot become orphans in the copy, they end too.
func (rw *Rewind) KeepOrphaning(t core.Target) {
	ref, replaced := rw.FindPast(t) // a previous key is refused
	if ref == 0 || replaced != nil || !rw.reaches(ref) || (rw.findInHistory(ref) != 0 && !rw.IsRevived(ref)) {
		return
	}
	ts, target := &rw.Past.Tokens, "token "+string(rw.AccessorOf(ref))+" without its children"
	if _, ok := ts.CheckOrphaning(ref); !ok || rw.undoes(ref) {
		rw.EndTrees(LaterRevocation, target, ref)
		return
	}
	rw.CountEnded(func() { ts.RevokeOrphan(ref) })
	rw.Record(LaterRevocation, target)
}

// keepPrefix repeats the revocation of a source path. It always counts, because of the batch tokens.
func (rw *Rewind) keepPrefix(path string) {
	if rw.Record(LaterRevocation, "prefix "+path); !rw.Step.Undone {
		rw.CountEnded(func() {
			for _, key := range slices.Compact([]string{path, rw.pastKey(path)}) {
				rw.Past.RevokeTokensBelow(key)
			}
		})
		return
	}
	for _, ref := range rw.pastTokens() {
		rw.revive(rw.Past.Tokens.Forest.Token(ref))
	}
}

// KeepFilter ends the tokens that a filter has selected in the history, and the revived ones that it
// would have selected. The copy lacks the later uses of the others, so they could look idle there.
func (rw *Rewind) KeepFilter(text string, d filter.Dialect) {
	var refs []forest.Ref
	earlier := rw.Step.revoked
	for row := range rw.History.Tokens.Forest.LiveView(0).RevokedTokens {
		if earlier--; earlier >= 0 {
			continue
		}
		if ref := rw.Past.Tokens.FindLive(core.Target{Token: row.Token}); ref != 0 {
			refs = append(refs, ref)
		}
	}
	// The proposer has confined the filter by the ID of the namespace of its request.
	inPast := strings.ReplaceAll(text, string(rw.reach), string(rw.pastNamespace(rw.reach)))
	rw.EndTrees(LaterRevocation, "filter "+text, append(refs, rw.MatchRevived(inPast, d)...)...)
	if entries := rw.History.JustRevokedFilters(text); entries != nil { // they count even without a service token
		if rw.Record(LaterRevocation, "filter "+text); !rw.Step.Undone {
			for _, r := range entries {
				rw.Past.KeepRevokedFilter(r)
			}
		}
	}
}

// MatchRevived returns the revived tokens that a filter selects, with the entities of the history.
func (rw *Rewind) MatchRevived(text string, d filter.Dialect) (refs []forest.Ref) {
	f, err := d.Parse(text)
	if err != nil || len(rw.Revived) == 0 {
		return nil
	}
	ts := &rw.Past.Tokens
	env, matches := ts.Environment(ts.Meta.At), ts.Forest.LiveView(ts.Meta.At).NewSelection()
	env.Owners = rw.History.Owners()
	all := matches.All
	if matches.AddMatches(f, env) != nil { // none may escape a filter that is too costly here
		all = ts.Forest.LiveView(ts.Meta.At).Tokens
	}
	for ref := range all {
		if rw.IsRevived(ref) {
			refs = append(refs, ref)
		}
	}
	return refs
}

// keepDeaths ends the tokens that are dead in the history for any reason that is not undone, such as a
// command in entries that are lost. It lists them.
func (rw *Rewind) keepDeaths() (ended core.RestoreChanges) {
	rw.reviveExpired()
	rw.Step, rw.guardian = rewindStep{}, namespace.Root
	isDead := func(ref forest.Ref) bool {
		return rw.Revived[rw.Past.Tokens.Forest.Token(ref).Hash()] != revivedToken && rw.findInHistory(ref) == 0
	}
	dead := slices.DeleteFunc(rw.pastTokens(), func(ref forest.Ref) bool { return !isDead(ref) })
	for _, ref := range dead {
		ended.Add(core.ChangeOfToken, core.RestoreEnded, string(rw.AccessorOf(ref)))
	}
	if len(dead) > 0 && rw.keepOrphanings(isDead) {
		dead = slices.DeleteFunc(rw.pastTokens(), func(ref forest.Ref) bool { return !isDead(ref) })
	}
	rw.EndTrees(LaterRevocation, "", dead...)
	return ended
}

// keepOrphanings ends a dead token alone if one of its children lives in the history, as after a restore
// that has dropped the undo of a RevokeOrphan. It reports whether there was such a token.
func (rw *Rewind) keepOrphanings(isDead func(forest.Ref) bool) bool {
	var parents []token.Accessor
	for _, ref := range rw.pastTokens() {
		if parent := rw.Past.Tokens.Forest.Parent(ref); parent != 0 && isDead(parent) && rw.findInHistory(ref) != 0 {
			parents = append(parents, rw.AccessorOf(parent))
		}
	}
	for _, a := range parents {
		rw.KeepOrphaning(core.Target{Accessor: a})
	}
	return len(parents) > 0
}

// keepTokenStates takes the deaths, uses and keys of the tokens from the history, where no log tells them. It
// lists the tokens that it changes.
func (rw *Rewind) keepTokenStates() (ended core.RestoreChanges) {
	ended = rw.keepDeaths()
	keep := func(kind string, change func()) {
		rw.Step.Kind = ""
		if change(); rw.Step.Kind != "" {
			ended.Add(kind, core.RestoreEnded, strings.TrimPrefix(rw.Step.Target, "token "))
		}
	}
	for _, ref := range rw.pastTokens() {
		there := rw.findInHistory(ref)
		if there == 0 {
			continue
		}
		keep(core.ChangeOfTokenKey, func() { rw.keepRotation(ref) })
		own, theirs := rw.Past.Tokens.Forest.Token(ref), rw.History.Tokens.Forest.Token(there)
		if own.Deadline() == theirs.Deadline() && own.UsesLeft() == theirs.UsesLeft() {
			continue
		}
		rec := rw.History.Tokens.Forest.Record(there)
		if rw.lacksRenewal(ref, there) {
			rec.Deadline = 0 // nobody has shortened the lifetime
		}
		keep(core.ChangeOfTokenUses, func() { rw.keepUses(&rec) })
	}
	return ended
}
