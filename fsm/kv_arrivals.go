package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
)

// A value can get another name after the moment of a Rewind, and be destroyed there. Its ciphertext
// identifies it: each write has its own, and moves, copies and recoveries keep it.

// secretArrival is the destination of a move, a copy or a recovery, with its mount just afterwards.
type secretArrival struct {
	to    SecretPath
	table kv.Table
}

// noteArrival remembers the secrets at a destination if a Rewind observes m.
func (m *Machine) noteArrival(to SecretPath) {
	if rw := m.rewind; rw != nil && rw.past != nil && rw.cfg.Mode != RewindExactly {
		rw.arrivals = append(rw.arrivals, secretArrival{to, m.secrets.Table(to.UUID)})
	}
}

// arrivedValues returns the ciphertexts of those numbered versions that have arrived at p since the
// moment. A version that the history no longer has means the last one that arrived.
func (rw *Rewind) arrivedValues(p SecretPath, numbers []uint64) map[string]bool {
	values := map[string]bool{}
	numbers = slices.Clone(numbers)
	for _, a := range slices.Backward(rw.arrivals) {
		if a.to.UUID != p.UUID || !kv.Selection(a.to.Name).Overlaps(kv.Selection(p.Name)) {
			continue
		}
		numbers = slices.DeleteFunc(numbers, func(n uint64) bool {
			v, arrived := a.table.Version(p.Name, n)
			there, known := rw.history.secrets.Table(p.UUID).Version(p.Name, n)
			if !arrived || n == kv.CustomMetadata || v.Destroyed || known && there.Created != v.Created {
				return false
			}
			values[v.Sealed] = true
			return true
		})
	}
	return values
}

// secretVersions names some versions of one secret.
type secretVersions struct {
	path    SecretPath
	numbers []uint64
}

// originsOf returns the versions at the moment that have one of the ciphertexts. It omits those that
// the history still has: destroying a copy does not destroy its original.
func (rw *Rewind) originsOf(values map[string]bool) (origins []secretVersions) {
	if len(values) == 0 {
		return nil
	}
	for uuid, past := range ordered.All(rw.past.secrets.tables) {
		past.VersionsWith(values, func(name string, v kv.Version) {
			if there, _ := rw.history.secrets.Table(uuid).Version(name, v.Number); there.Sealed != v.Sealed {
				p := SecretPath{Mount: rw.past.mounts.mountByUUID(uuid).Path, UUID: uuid, Name: strings.Clone(name)}
				if len(origins) == 0 || origins[len(origins)-1].path != p {
					origins = append(origins, secretVersions{path: p})
				}
				last := &origins[len(origins)-1]
				last.numbers = append(last.numbers, v.Number)
			}
		})
	}
	return origins
}
