package kvstore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
)

// rewind repeats the destruction of versions in a restore to a moment.
type rewind struct {
	restore.Part
	arrivals []secretArrival // in the order of the log
}

// A value can get another name after the moment of a Rewind, and be destroyed there. Its ciphertext
// identifies it: each write has its own, and moves, copies and recoveries keep it.

// secretArrival is the destination of a move, a copy or a recovery, with its mount just afterwards.
type secretArrival struct {
	to    SecretPath
	table kv.Table
}

// keepDestruction destroys the same versions in the copy. A secret that was erased and written again
// has the same numbers for other versions, and one that was moved has another name.
func (rw *rewind) keepDestruction(c *ChangeSecretVersions) {
	if c.Action != kv.Destroy {
		return
	}
	own := c.Path
	own.UUID = rw.PastMount(own.Mount, own.UUID).UUID
	past, history, name := Of(rw.Past).Table(own.UUID), Of(rw.History).Table(c.Path.UUID), c.Path.Name
	numbers := c.Versions
	if s, _ := history.Secret(name); len(numbers) == 0 {
		numbers = []uint64{s.Current}
	}
	var same []uint64
	for _, n := range numbers {
		v, stored := past.Version(name, n)
		if there, known := history.Version(name, n); stored && !v.Destroyed && (!known || there.Created == v.Created) {
			same = append(same, n)
		}
	}
	destroyed := rw.originsOf(rw.arrivedValues(c.Path, numbers))
	if len(same) > 0 {
		destroyed = append([]secretVersions{{own, same}}, destroyed...)
	}
	for _, d := range destroyed {
		rw.Record(restore.LaterDestruction, fmt.Sprint(d.path.Mount, d.path.Name, ", versions ", d.numbers))
		if t := Of(rw.Past).Table(d.path.UUID); !rw.Step.Undone {
			Of(rw.Past).SetTable(d.path.UUID, t.ChangeVersions(d.path.Name, kv.Destroy, d.numbers, rw.Past.Meta.At))
		}
	}
}

// arrivedValues returns the ciphertexts of those numbered versions that have arrived at p since the
// moment. A version that the history no longer has means the last one that arrived.
func (rw *rewind) arrivedValues(p SecretPath, numbers []uint64) map[string]bool {
	values := map[string]bool{}
	numbers = slices.Clone(numbers)
	for _, a := range slices.Backward(rw.arrivals) {
		if a.to.UUID != p.UUID || !kv.Selection(a.to.Name).Overlaps(kv.Selection(p.Name)) {
			continue
		}
		numbers = slices.DeleteFunc(numbers, func(n uint64) bool {
			v, arrived := a.table.Version(p.Name, n)
			there, known := Of(rw.History).Table(p.UUID).Version(p.Name, n)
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
func (rw *rewind) originsOf(values map[string]bool) (origins []secretVersions) {
	if len(values) == 0 {
		return nil
	}
	for uuid, past := range ordered.All(Of(rw.Past).tables) {
		past.VersionsWith(values, func(name string, v kv.Version) {
			if there, _ := Of(rw.History).Table(uuid).Version(name, v.Number); there.Sealed != v.Sealed {
				p := SecretPath{Mount: rw.Past.Mounts.MountByUUID(uuid).Path, UUID: uuid, Name: strings.Clone(name)}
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
