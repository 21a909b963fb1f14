package archiver

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// setKeys runs after the end of the entries is chosen, so that its keys are not older than any of them.
// Several rotations may have passed since the last object, and the moments between them need their keys.
func (sh *shipper) setKeys(ctx context.Context) error {
	o, err := sh.svc.writingKeys()
	if err == nil {
		err = sh.writer.SetKeys(ctx, o)
	}
	if err != nil || sh.writer.EndsWithKey(o.Key) {
		return err
	}
	held := sh.svc.cfg.SealKeys()
	for _, id := range sh.svc.sealKeysBefore(o.Key.ID(), sh.writer.End().To.Index) {
		key, _ := held.Find(id) // zero if the node has dropped it
		if err := sh.writer.LinkKey(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// sealKeysBefore returns the keys of the rotations in the log between the index after and the rotation
// to the key present. The node also holds the keys of later rotations, which present must not open.
func (s *Service) sealKeysBefore(present keyring.SealID, after uint64) (earlier []keyring.SealID) {
	first, _ := s.cfg.Raft.Store().FirstIndex()
	for i, last := max(first, after+1), s.logPosition().index; i <= last; i++ {
		l, err := s.readLog(i)
		if err != nil || l.Type != raft.LogCommand {
			continue // a missing entry becomes a gap, which needs no key
		}
		for _, id := range rotatedKeys(l.Data) {
			if id == present {
				return earlier
			}
			earlier = append(earlier, id)
		}
	}
	return nil
}

// rotatedKeys returns the new seal keys that a log entry introduces.
func rotatedKeys(entry []byte) (ids []keyring.SealID) {
	e, _ := fsm.DecodeEntry(entry) // the replica has applied it
	for _, g := range e.Groups {
		for _, it := range g.Items {
			if it.Kind != fsm.KindRotateSealKey {
				continue
			}
			if c, err := fsm.DecodeCommand(it.Kind, it.Body); err == nil {
				ids = append(ids, c.(*fsm.RotateSealKey).Next.Seal)
			}
		}
	}
	return ids
}
