package keys

import (
	"context"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// A key service can lose the version of its key that has wrapped a node's envelope key. A serving node still
// holds its keys, and can store them under the service's present key. It does so only on request, because a
// key file that was replaced by mistake looks the same.

// rewrapArg is the argument of rpc.CallCheckSeal that makes the member rewrap its keys.
const rewrapArg = "rewrap"

// Rewrap makes each member store its keys under the present key of its key service. A failure of one
// member does not stop the others. After fsm.Invalid, nothing has changed.
func (s *SealKeys) Rewrap(ctx context.Context) error {
	var version uint32
	s.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	switch {
	case version < sealCheckVersion:
		return fsm.Errorf(fsm.Invalid, "a rewrap needs cluster version %d: finish the upgrade", sealCheckVersion)
	case s.cfg.Seal.Type() == "":
		return fsm.Errorf(fsm.Invalid, "the node %s has no key service as its seal", s.cfg.Raft.ID())
	}
	var failures []string
	for _, sv := range s.cfg.Raft.Servers() {
		var err error
		if string(sv.ID) == s.cfg.Raft.ID() {
			err = s.rewrap(ctx)
		} else {
			_, err = s.cfg.RPC.Call(ctx, sv, rpc.CallCheckSeal, []byte(rewrapArg))
		}
		if err != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", sv.ID, err))
		}
	}
	if len(failures) > 0 {
		return fsm.Errorf(fsm.OutcomeUnknown, "not every member has rewrapped its keys: %s. Remove the cause, and "+
			"repeat the request", strings.Join(failures, "; "))
	}
	return nil
}

// rewrap stores the keys of this node under the present key of its key service, if it has one.
func (s *SealKeys) rewrap(ctx context.Context) error {
	if s.cfg.Seal.Type() == "" {
		return nil
	}
	if pending := s.cfg.Migration.Status().Pending; pending != "" {
		return rpc.RefusedError(pending)
	}
	if err := s.cfg.Seal.Rewrap(ctx, s.cfg.Credentials.Rewrite); err != nil {
		s.cfg.Logger.Error("failed to rewrap the keys: they stay as they were", "error", err)
		return rpc.RefusedError("its key service or its disk fails, and its log has the cause")
	}
	s.cfg.Logger.Info("stored the keys under the present key of the key service", "former_seals", s.cfg.Seal.FormerSeals())
	// The status that follows the request must show the new key.
	_, err := s.cfg.Seal.Check(ctx)
	s.cfg.Migration.setFailure(summarizeFailure(err))
	r, _ := s.ring()
	s.cfg.Migration.compareWith(ctx, r.Wrapped)
	return nil
}
