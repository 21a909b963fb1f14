package backup

import (
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

// decideOnRevival lets all credentials of the snapshot m work if the operator asks for that. It also does so if m has
// writes that the cluster has lost, because the merge would take their credentials for ended ones.
func (svc *Service) decideOnRevival(m *fsm.Machine, o fsm.RestoreOptions) {
	if o.ReviveCredentials || svc.hasLostWrites(m) {
		m.ReviveCredentials()
	}
}

// hasLostWrites reports whether the cluster has used the index of the snapshot m again after m was saved, as it does
// after a start from an old disk. Only the log shows that, until it is compacted.
func (svc *Service) hasLostWrites(m *fsm.Machine) bool {
	var sameLog bool
	svc.cfg.Replica.View(func(now *fsm.Machine) {
		sameLog = fsm.OriginMismatch(m, now) == "" && m.StateVersion().Restores == now.StateVersion().Restores
	})
	if !sameLog {
		return false
	}
	var l raft.Log
	for index := m.Index(); svc.cfg.Raft.Store().GetLog(index, &l) == nil; index-- {
		if l.Type == raft.LogCommand {
			e, _ := fsm.DecodeEntry(l.Data) // the replica reports a malformed entry
			return e.At > m.Now(0)
		}
	}
	return false
}
