package search

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// The bounds of a RevocationReport. Reports are replicated results, so a change needs a new
// ClusterVersion.
const (
	MaxReportNames = 100      // paths, and policies
	MaxReportText  = 16 << 10 // bytes of all paths, of all policies, and of the sample
)

// Preview returns the effect that revoking the targets would have. caller is the requesting token.
func (s *Search) Preview(targets RevocationTargets, caller token.Hash) (core.RevocationReport, error) {
	revoked, err := s.revocationOf(&targets)
	if err != nil {
		return core.RevocationReport{}, err
	}
	report := s.reportTokens(revoked)
	report.IncludesCaller, report.Leases = revoked.HasHash(caller), s.countLeases(revoked, &targets)
	report.Certificates = s.countCertificates(revoked, &targets)
	return report, nil
}

// Targets returns the tokens that the revocation of the targets would end.
func (s *Search) Targets(targets RevocationTargets) (*forest.Selection, error) {
	revoked, err := s.revocationOf(&targets)
	return revoked.Selection, err
}

func (s *Search) revocationOf(targets *RevocationTargets) (*forest.Revocation, error) {
	revoked := s.View.NewRevocation(core.MaxReportSample)
	err := s.addTargets(revoked.Selection, targets)
	if err == nil && !targets.KeepChildren {
		revoked.AddDescendants()
	}
	return revoked, err
}

// PreviewLock describes the service tokens that a lock would suspend. Leases are not counted.
// uncovered is the number of descendants that would keep working.
func (s *Search) PreviewLock(
	f *filter.Filter, descendants bool, caller token.Hash,
) (report core.RevocationReport, uncovered uint64, err error) {
	locked := s.View.NewRevocation(core.MaxReportSample)
	if err := s.addMatches(locked.Selection, f); err != nil {
		return report, 0, err
	}
	if descendants {
		locked.AddDescendants()
	}
	report = s.reportTokens(locked)
	if report.IncludesCaller = locked.HasHash(caller); !descendants {
		locked.AddDescendants()
	}
	return report, uint64(locked.Len()) - report.Tokens, nil
}

func (s *Search) reportTokens(revoked *forest.Revocation) core.RevocationReport {
	summary := revoked.Summarize(MaxReportNames + 1)
	r := core.RevocationReport{
		Matched: summary.Targets, Tokens: uint64(revoked.Len()),
		ByPath: boundedCounts(summary.Paths), ByPolicy: boundedCounts(summary.Policies),
	}
	r.Truncated = len(r.ByPath) < len(summary.Paths) || len(r.ByPolicy) < len(summary.Policies)
	if !s.originalReport {
		r.RootTokens = revoked.WithPolicy(policy.Root)
	}
	size := 0
	for _, ref := range summary.Oldest {
		t := s.describe(ref)
		t.Record.Login.Data = "" // private to the login method
		if size+t.Record.Size() <= MaxReportText {
			r.Sample, size = append(r.Sample, t), size+t.Record.Size()
		}
	}
	return r
}

func boundedCounts(names []forest.NameCount) map[string]uint64 {
	counts, size := map[string]uint64{}, 0
	for _, c := range names {
		if len(counts) < MaxReportNames && size+len(c.Name) <= MaxReportText {
			counts[c.Name], size = c.Tokens, size+len(c.Name)
		}
	}
	return counts
}

// countLeases counts the leases that a revocation ends: the live ones that are targets or belong to a revoked token, and
// in a copy also the inherited ones that have ended but kept their resources.
func (s *Search) countLeases(revoked *forest.Revocation, targets *RevocationTargets) map[string]uint64 {
	counts, paths, byOwner := map[string]uint64{}, map[string]string{}, map[token.Hash][]*lease.Lease{}
	for _, mt := range ordered.All(s.mounts) {
		paths[mt.UUID] = mt.Path
	}
	count := func(l *lease.Lease) { counts[cmp.Or(paths[l.Mount], l.Path()+"/")]++ } // its mount may be disabled
	isTarget := func(l *lease.Lease) bool { return l.ID == targets.Lease || targets.coversPath(l.ID) }
	isReleased := func(l *lease.Lease) bool { return l.Inherited && s.releases }
	anyTarget := false
	s.leases.Walk("", "", func(l *lease.Lease) bool {
		if isReleased(l) && (isTarget(l) || targets.coversHolder(&l.Holder)) && s.within.admits(l.ID) {
			count(l)
		} else {
			byOwner[l.Owner], anyTarget = append(byOwner[l.Owner], l), anyTarget || isTarget(l)
		}
		return true
	})
	if len(byOwner) == 0 {
		return counts
	}
	candidates := revoked.All
	if anyTarget {
		candidates = s.View.Tokens
	} else if s.find != nil {
		candidates = func(yield func(forest.Ref) bool) {
			for owner := range byOwner { // order: sums
				if ref := s.find(owner); revoked.Has(ref) && !yield(ref) {
					return
				}
			}
		}
	}
	for ref := range candidates {
		for _, l := range byOwner[s.View.Hash(ref)] {
			if (revoked.Has(ref) || isTarget(l)) && (isReleased(l) || s.leases.Holds(l, s.Env.Now)) {
				count(l)
			}
		}
	}
	return counts
}

// countCertificates counts the good certificates that are tied to a revoked token, or whose lease is one
// of the targets.
func (s *Search) countCertificates(revoked *forest.Revocation, targets *RevocationTargets) (n uint64) {
	ties := map[token.Hash]uint64{}
	for h := range s.certificates.Holders {
		if h.Ended == 0 {
			ties[h.Token] = uint64(h.Ties)
		}
	}
	switch {
	case len(ties) == 0:
		return 0
	case s.find != nil:
		for h, count := range ties { // order: a sum
			if revoked.Has(s.find(h)) {
				n += count
			}
		}
		return n // the targets of a command have no leases
	}
	for ref := range revoked.All {
		h := s.View.Hash(ref)
		n += ties[h]
		delete(ties, h)
	}
	if len(targets.Prefixes) == 0 && targets.Lease == "" {
		return n
	}
	for c := range s.certificates.Tied {
		ofLease := c.Lease() != "" && (c.Lease() == targets.Lease || targets.coversPath(c.Lease()))
		if (ofLease || targets.coversPath(c.Path())) && ties[s.certificates.Holder(c.Holder()).Token] > 0 {
			n++
		}
	}
	return n
}
