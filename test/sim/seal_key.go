package sim

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// clusterID names the simulated cluster, and so its data keys.
const clusterID = "sim"

// sealKeyCommand makes a command that rotates or wraps the seal key. Some are outdated or incomplete.
func (g *generator) sealKeyCommand() fsm.Command {
	s, id := &g.m.batches, keyring.SealID{byte(1 + g.r.IntN(2))}
	wrapped := []keyring.WrappedKey{
		{}, {ID: id}, {ID: id, Type: "static", EnvelopeKey: []byte{1}, Data: []byte{2}},
	}[g.r.IntN(3)]
	if g.r.IntN(2) == 0 {
		return &fsm.PutWrappedSealKey{Wrapped: wrapped}
	}
	keys := slices.Clone(s.keys[:max(0, len(s.keys)-g.r.IntN(4)/3)])
	for i := range keys {
		keys[i].Seal, keys[i].Sealed = id, []byte{byte(g.r.IntN(256))}
	}
	return &fsm.RotateSealKey{
		Keys: keys, Next: keyring.Key{Term: uint32(len(keys) + 1), Seal: id, Sealed: []byte{1}}, Wrapped: wrapped,
	}
}

// addKey appends the data key of the next term.
func (m *model) addKey(k keyring.Key) {
	k.Installed, k.Cluster = m.at, clusterID
	m.batches.keys = append(m.batches.keys, k)
}

// wrapsCurrentKey reports whether w is zero or names the seal key of the newest data key.
func (m *batchModel) wrapsCurrentKey(w keyring.WrappedKey) bool {
	return w.ID.IsZero() || len(m.keys) > 0 && m.keys[len(m.keys)-1].Seal == w.ID
}

// applySealKey stores the wrapped seal key, and applies rotation unless it is nil.
func (m *model) applySealKey(wrapped keyring.WrappedKey, rotation *fsm.RotateSealKey) fsm.Code {
	if m.stage < raised || !wrapped.ID.IsZero() && wrapped.Type == "" {
		return fsm.Invalid
	}
	m.batches.wrapped = wrapped
	if rotation != nil {
		m.batches.keys = slices.Clone(rotation.Keys)
		m.addKey(rotation.Next)
	}
	return 0
}

// compareKeys checks the machine's data keys and wrapped seal key against the model.
func (m *batchModel) compareKeys(ring *keyring.Ring) error {
	if !reflect.DeepEqual(ring.Keys, m.keys) || !reflect.DeepEqual(ring.Wrapped, m.wrapped) {
		return fmt.Errorf("data keys %+v and wrapped key %+v, want %+v and %+v",
			ring.Keys, ring.Wrapped, m.keys, m.wrapped)
	}
	return nil
}
