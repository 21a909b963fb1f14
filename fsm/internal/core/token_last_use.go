package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// UseResolution is the time after a recorded use in which further uses of the token are ignored.
const UseResolution = 2 * time.Minute

// MaxUses is the largest number of uses in one RecordUses.
const MaxUses = 8192

// Use is the time at which a token authenticated a request.
type Use struct {
	Token token.Hash         `cbor:"1,keyasint"`
	At    forest.UnixSeconds `cbor:"2,keyasint"`
}

// UseIsRedundant reports whether u need not be proposed: the cluster does not record uses, the
// token is gone, or its recorded use is recent enough.
func (ts *Tokens) UseIsRedundant(u Use) bool {
	ref := ts.Forest.Find(u.Token)
	return !ts.Meta.Supports(FilterVersion) || ref == 0 ||
		u.At.Instant().Sub(ts.Forest.Token(ref).LastUsed()) < UseResolution
}

// RecordUses sets the last use of tokens. It never moves one back, or into the future.
type RecordUses struct {
	Uses []Use `cbor:"1,keyasint"`
}

func (*RecordUses) Kind() Kind                 { return KindRecordUses }
func (*RecordUses) GoingBack(*Machine) Outcome { return FromPresent }
func (*RecordUses) Traits() Traits             { return Traits{OperatesCluster: true} }

func (c *RecordUses) Apply(m *Machine, x *ApplyContext) Result {
	if !m.Meta.Supports(FilterVersion) || len(c.Uses) > MaxUses {
		return Refuse(Invalid, refusal.InvalidUses, MaxUses, FilterVersion)
	}
	for _, u := range c.Uses {
		if ref := m.Tokens.Forest.Find(u.Token); ref != 0 {
			m.Tokens.Forest.Token(ref).RecordUse(min(u.At.Instant(), x.At))
		}
	}
	return Result{}
}

// startTracking notes the time from which uses are recorded. Tokens are not known to be idle before
// that time.
func (ts *Tokens) startTracking() {
	if ts.trackedSince == 0 && ts.Meta.Supports(FilterVersion) {
		ts.trackedSince = ts.Meta.At
	}
}

// mergeUses copies the last uses from the present tokens, now, to the restored ones, so that tokens
// in use do not look idle after a restore. If the snapshot is from another cluster, the uses since
// the snapshot are unknown, so the tracking starts anew.
func (ts *Tokens) mergeUses(now *Tokens, sameCluster bool) {
	if !sameCluster {
		ts.trackedSince = 0
	}
	ts.startTracking()
	for ref := range now.Forest.Walk {
		if t := now.Forest.Token(ref); t.LastUsed() != 0 {
			if restored := ts.Forest.Find(t.Hash()); restored != 0 {
				ts.Forest.Token(restored).RecordUse(t.LastUsed())
			}
		}
	}
}

// TrackedSince returns the time from which uses are recorded; see filter.IdleSince.
func (ts *Tokens) TrackedSince() token.Instant { return ts.trackedSince }
