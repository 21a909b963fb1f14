package hosting

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// usePeriod has the times of some requests. The CBOR keys are on disk: never reuse one.
type usePeriod struct {
	First token.Instant `cbor:"1,keyasint,omitempty"` // 0 if it is not known
	Last  token.Instant `cbor:"2,keyasint,omitempty"` // 0 without a request
	// LastUnlisted is the time of the last of them that is in the mount's count of unlisted intents, or was in it.
	LastUnlisted token.Instant `cbor:"3,keyasint,omitempty"`
}

func (p *usePeriod) include(other usePeriod) {
	if p.Last == 0 {
		*p = other
	} else if other.Last != 0 {
		*p = usePeriod{min(p.First, other.First), max(p.Last, other.Last), max(p.LastUnlisted, other.LastUnlisted)}
	}
}

// use records the requests of a caller at one mount. A stored one is immutable. Its CBOR keys continue those of
// usePeriod.
type use struct {
	usePeriod
	Origin token.Origin `cbor:"10,keyasint"` // the trail of the caller
	Path   string       `cbor:"11,keyasint"` // of the mount at that time
	// IsClass reports that the record stands for many callers. Its Origin is then the set of the classes of their steps.
	IsClass bool `cbor:"12,keyasint,omitempty"`
}

// useOf returns the use that an intent is.
func useOf(in *PluginIntent) use {
	return use{usePeriod: usePeriod{First: in.At, Last: in.At}, Origin: in.Origin, Path: in.MountPath}
}

const useBytes = 2*footprint.TreeEntry + 144

func (u *use) footprint() int { return useBytes + footprint.Texts(string(u.Origin), u.Path) }

// key is a digest, because an origin may have kilobytes.
func (u *use) key() string {
	sum := sha256.Sum256([]byte(u.Path + "\x00" + string(u.Origin)))
	return string(sum[:16])
}

// class returns the record without the IDs and times of its origin. A method, a path or an owner still selects it.
func (u *use) class() use {
	var classes token.Line
	for _, step := range slices.Concat(u.Origin.Unpack()...) {
		if c := classOf(step); !slices.Contains(classes, c) {
			classes = append(classes, c)
		}
	}
	return use{usePeriod: u.usePeriod, Origin: token.Trail{classes}.Pack(), Path: u.Path, IsClass: true}
}

func classOf(s token.Step) token.Step {
	s.ID, s.At = 0, 0
	return s
}

// useTable holds records by their keys, and in the order of their last requests. A copy is immutable.
type useTable struct{ byKey, byAge ordered.Tree[*use] }

func ageKey(u *use, key string) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(u.Last))) + key
}

func (t useTable) weight() int { return ordered.Weight(t.byKey) }

// add merges u with the record of the same caller.
func (t *useTable) add(u use) {
	key := u.key()
	if old := ordered.At(t.byKey, key); old != nil {
		u.include(old.usePeriod)
		t.byAge = ordered.Delete(t.byAge, ageKey(old, key))
	}
	t.byKey = ordered.Put(t.byKey, key, &u, u.footprint())
	t.byAge = ordered.Put(t.byAge, ageKey(&u, key), &u, 0)
}

// removeOldest returns nil if the table is empty.
func (t *useTable) removeOldest() *use {
	for age, u := range ordered.All(t.byAge) {
		t.byKey = ordered.Delete(t.byKey, u.key())
		t.byAge = ordered.Delete(t.byAge, age)
		return u
	}
	return nil
}

func (t useTable) check() error {
	for key, u := range ordered.All(t.byKey) {
		if ordered.At(t.byAge, ageKey(u, key)) != u || ordered.Len(t.byAge) != ordered.Len(t.byKey) {
			return fmt.Errorf("the index by age differs from the uses at that of %d", u.Last)
		}
	}
	return core.CheckCounted("uses", t.byKey, (*use).footprint)
}
