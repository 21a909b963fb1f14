package guard

import (
	"context"

	"github.com/tokengrove/grove/cluster/internal/repair"
	"github.com/tokengrove/grove/fsm"
)

// CheckInit returns an error if the node must refuse an init immediately, without waiting for
// another init that is in progress.
func (s *Set) CheckInit() error { return s.decide(acceptInit, question{}) }

// CheckFounding returns an error if the node must not create a cluster. It may publish the node's
// discovery.Claim, which the caller withdraws if it creates no cluster. Calls must not overlap.
func (s *Set) CheckFounding(ctx context.Context) error { return s.decide(found, question{ctx: ctx}) }

// CheckRestart returns an error if a member must not start on its data.
func (s *Set) CheckRestart() error { return s.decide(restart, question{}) }

func checkUnsealKeys(s *Set, _ question) error {
	lacksKeys := s.cfg.Seal.WantsUnsealKeys() && !s.cfg.Seal.HasKey()
	if lacksKeys && s.cfg.Raft.Get() == nil {
		return fsm.Errorf(fsm.Invalid, "a node with the seal %q needs unseal keys", fsm.ShamirSeal)
	}
	return nil
}

// hasCluster reports whether the data directory names a cluster. An init then creates none: it resumes
// an interrupted one, or finds the node initialized.
func (s *Set) hasCluster() bool { return s.cfg.Identity.ClusterID() != "" }

func checkSoleFounder(s *Set, _ question) error {
	if s.hasCluster() {
		return nil
	}
	if p := s.cfg.Duplicates.Problem(); p.Exists() {
		return fsm.Errorf(fsm.Invalid, "%s", p.Reason)
	}
	return nil
}

func checkNoRival(s *Set, q question) error {
	if s.hasCluster() {
		return nil
	}
	return s.cfg.Discovery.ClaimInit(q.ctx)
}

func checkDataDir(s *Set, _ question) error { return s.cfg.Identity.CheckDataDir() }

func checkNoConflict(s *Set, _ question) error { return repair.CheckNoConflict(s.cfg.DataDir) }
