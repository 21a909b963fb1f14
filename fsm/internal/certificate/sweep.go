package certificate

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// visitsPerChange is the number of certificates that a sweep reads in the time of one change.
const visitsPerChange = 16

// PathRevocation is an unfinished revocation of the tied certificates that were requested at or below
// a path. The CBOR keys are on disk: never reuse one.
type PathRevocation struct {
	Path []byte        `cbor:"1,keyasint"`
	At   token.Instant `cbor:"2,keyasint"` // spares the certificates that are stored later
	// After is the key of the last tie that Reclaim has visited.
	After []byte `cbor:"3,keyasint,omitempty"`
}

func (p *PathRevocation) covers(c *Record) bool {
	rest, ok := strings.CutPrefix(c.Path(), string(p.Path))
	return ok && (rest == "" || rest[0] == '/') && c.stored() <= p.At
}

// RevokeBelow lets Reclaim revoke the tied certificates that were requested at or below a path until now.
func (t *Table) RevokeBelow(path string, now token.Instant) {
	if t.Ties() > 0 {
		t.paths = ordered.Put(t.paths, path, PathRevocation{Path: []byte(path), At: now}, 0)
	}
}

// PathRevokedAt returns the time of an unfinished RevokeBelow that covers a tied certificate, or 0.
func (v *View) PathRevokedAt(c *Record) token.Instant {
	for path := c.Path(); path != ""; path = path[:max(0, strings.LastIndexByte(path, '/'))] {
		if p, ok := ordered.Get(v.paths, path); ok && p.covers(c) {
			return p.At
		}
	}
	return 0
}

// sweepPaths continues RevokeBelow, and returns how many of the visits are left.
func (t *Table) sweepPaths(now token.Instant, visits int) int {
	for path, p := range ordered.All(t.paths) {
		after := string(p.After)
		for c := range t.byTie("", after) {
			if visits <= 0 {
				p.After = []byte(after)
				t.paths = ordered.Put(t.paths, path, p, 0)
				return 0
			}
			if after, visits = c.tieKey(), visits-1; p.covers(c) {
				t.Revoke(c, p.At, now)
				visits -= visitsPerChange
			}
		}
		t.paths = ordered.Delete(t.paths, path)
	}
	return visits
}

// StartHolderCheck lets CheckHolders visit all holders, from the first one.
func (t *Table) StartHolderCheck() {
	if ordered.Len(t.holders) > 0 {
		t.nextChecked = 1
	}
}

// ChecksHolders reports whether CheckHolders has holders left to visit.
func (v *View) ChecksHolders() bool { return v.nextChecked != 0 }

// CheckHolders visits at most limit holders, and ends those whose token has ended.
func (t *Table) CheckHolders(now token.Instant, limit int, hasEnded func(token.Hash) bool) {
	if !t.ChecksHolders() {
		return
	}
	for h := range below(t.holders, "", numberKey(t.nextChecked-1)) {
		if limit--; limit < 0 {
			t.nextChecked = h.Number
			return
		}
		if h.Ended == 0 && hasEnded(h.Token) {
			t.EndHolder(h.Token, now)
		}
	}
	t.nextChecked = 0
}

// RemoveMount lets Reclaim revoke the tied certificates of a mount, and delete its issuers and the
// certificates that are not revoked. The revoked ones stay until they expire, because a restore can
// bring the mount back. So do those with an origin, except for roots; see OutlastsMount.
// A retained mount loses nothing, so the end of its retention must call RemoveMount again.
func (t *Table) RemoveMount(uuid string) {
	retained := t.isRetained(uuid)
	for _, root := range slices.Collect(t.Roots(uuid)) { // without its issuer, a root would pass for an intermediate
		if !retained && root.OutlastsMount() && t.Listed(root) == 0 {
			t.Remove(root.ID(), 0)
		}
	}
	if t.HasMount(uuid) {
		t.removedMounts = ordered.Put(t.removedMounts, strings.Clone(uuid), struct{}{}, 0)
		t.sweptMounts = ordered.Delete(t.sweptMounts, uuid)
	}
}

func (t *Table) isRetained(uuid string) bool { return t.Retains != nil && t.Retains(uuid) }

// KeepMount undoes what is left of RemoveMount.
func (t *Table) KeepMount(uuid string) {
	t.removedMounts, t.sweptMounts = ordered.Delete(t.removedMounts, uuid), ordered.Delete(t.sweptMounts, uuid)
	if strings.HasPrefix(t.lastSwept, uuid+"\x00") {
		t.lastSwept = ""
	}
}

// IsRemoved reports whether a removed mount still has certificates or lists.
func (v *View) IsRemoved(uuid string) bool {
	_, removed := ordered.Get(v.removedMounts, uuid)
	_, swept := ordered.Get(v.sweptMounts, uuid)
	return removed || swept
}

// IsSweeping reports whether Reclaim has not finished RemoveMount.
func (v *View) IsSweeping(uuid string) bool {
	_, removed := ordered.Get(v.removedMounts, uuid)
	return removed
}

// AddHidden adds a missing certificate to a removed mount whose sweep has ended. KeepMount makes it visible,
// and RemoveMount deletes it again.
func (t *Table) AddHidden(r Row) {
	if t.Find(r.ID()) == nil {
		t.Add(r)
		t.sweptMounts = ordered.Put(t.sweptMounts, r.Mount, struct{}{}, 0)
	}
}

// sweepMounts continues RemoveMount.
func (t *Table) sweepMounts(now token.Instant, visits int) {
	for uuid := range ordered.All(t.removedMounts) {
		after, started := strings.CutPrefix(t.lastSwept, uuid+"\x00")
		if !started {
			after = ""
		}
		retained := t.isRetained(uuid)
		for c := range t.byID(uuid+"\x00", after) {
			if visits <= 0 {
				return
			}
			switch t.lastSwept = string(c.ID()); {
			case t.Listed(c) != 0, c.OutlastsMount(), retained && c.Holder() == 0:
				visits--
				continue
			case c.Holder() != 0:
				t.Revoke(c, now, now)
			default:
				t.Remove(c.ID(), now)
			}
			visits -= visitsPerChange
		}
		t.removedMounts, t.lastSwept = ordered.Delete(t.removedMounts, uuid), ""
		t.sweptMounts = ordered.Put(t.sweptMounts, uuid, struct{}{}, 0)
		t.forgetEmptyMount(uuid)
	}
}

// forgetEmptyMount deletes the lists of a swept mount after its last certificate.
func (t *Table) forgetEmptyMount(uuid string) {
	if _, swept := ordered.Get(t.sweptMounts, uuid); swept && !t.hasRecords(uuid) {
		t.lists, _ = ordered.Cut(t.lists, uuid+"\x00")
		t.sweptMounts = ordered.Delete(t.sweptMounts, uuid)
	}
}
