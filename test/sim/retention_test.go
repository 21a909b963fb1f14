package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	retainedType = "transit"
	keyPrefix    = storage.KeptPrefix + "key/"
	otpPrefix    = "otp/"
	protectedKey = `{"deletion_allowed":false}`
	deletableKey = `{"deletion_allowed":true}`
	week         = 7 * 24 * time.Hour
)

var (
	keyPaths       = []string{"a/", "b/", "c/"}
	retentionRules = []fsm.RetentionRule{
		{Type: retainedType, Prefix: keyPrefix, Protected: true, UnprotectedBy: "deletion_allowed"},
		{Type: retainedType, Prefix: otpPrefix},
	}
)

// keyMount is a mount of the model.
type keyMount struct {
	mount.Mount
	entries map[string]string
	lease   string // the ID of its lease until the resource is removed, or ""
}

// disabling is a request that has disabled a mount.
type disabling struct {
	request  string
	mount    *keyMount
	deadline token.Instant // 0 if the mount was never retained, has returned, or is erased
}

// retentionRun simulates mounts that are disabled by mistake. One with a protected key can return for a week.
type retentionRun struct {
	*featureRun
	enabled  map[string]*keyMount // by path
	disabled []*disabling
}

func TestRetainedMountsAgreeWithAModel(t *testing.T) {
	t.Parallel()
	simulate := func(f *featureRun) error {
		return (&retentionRun{featureRun: f, enabled: map[string]*keyMount{}}).simulate()
	}
	simulateFeature(t, simulate, "retained", "not retained", "returned", "returned elsewhere", "path taken",
		"still ending", "erased", "expired", "returned in its last instant")
}

func (k *retentionRun) simulate() error {
	for range 250 {
		if err := cmp.Or(k.step(), k.compareMounts(), k.compareRetained()); err != nil {
			return err
		}
	}
	return k.replay()
}

func (k *retentionRun) step() error {
	path := pickOf(k.r, keyPaths)
	mt, kind := k.enabled[path], k.r.IntN(40)
	switch {
	case kind < 24 && mt == nil:
		return k.enable(path)
	case kind < 16:
		return k.write(mt)
	case kind < 18 && mt.lease == "":
		mt.lease = k.newName(path + "creds/")
		return k.send(&fsm.IssueLease{Step: k.transaction(mt), Draft: fsm.LeaseDraft{ID: mt.lease, TTL: 100 * week, MaxTTL: 100 * week}}, 0)
	case kind < 24:
		return k.disable(mt)
	case len(k.disabled) == 0:
		return nil
	}
	d := pickWhere(k.r, k.disabled, k.isRetained)
	switch {
	case kind < 32:
		return k.undo(d, pickOf(k.r, []string{"", path}))
	case kind < 34:
		return k.erase(d)
	case kind < 37:
		return k.finishRevocations()
	case kind < 38 && k.isRetained(d):
		k.model.at = d.deadline - token.Instant(k.r.IntN(2))
		return k.undo(d, "")
	}
	k.model.at = k.model.at.Add(time.Duration(k.r.IntN(72)) * time.Hour)
	return k.send(&fsm.Tick{}, 0)
}

func (k *retentionRun) isRetained(d *disabling) bool { return k.model.at < d.deadline }

func (k *retentionRun) enable(path string) error {
	uuid := k.newName("u")
	mt := mount.Mount{Path: path, Type: pickOf(k.r, []string{retainedType, retainedType, "other"}), UUID: uuid, Accessor: uuid}
	k.enabled[path] = &keyMount{Mount: mt, entries: map[string]string{}}
	return k.send(&fsm.EnableMount{Caller: k.root(), Mount: mt}, 0)
}

func (k *retentionRun) transaction(mt *keyMount, writes ...fsm.Write) fsm.Transact {
	return fsm.Transact{Caller: k.root(), Mount: mt.Path, UUID: mt.UUID, Writes: writes}
}

func (k *retentionRun) write(mt *keyMount) error {
	key := pickOf(k.r, []string{keyPrefix + "x", keyPrefix + "y", otpPrefix + "z", "config"})
	mt.entries[key] = pickOf(k.r, []string{protectedKey, protectedKey, deletableKey})
	return k.send(new(k.transaction(mt, fsm.Write{Kind: fsm.WritePut, Key: key, Value: []byte(mt.entries[key])})), 0)
}

func (k *retentionRun) disable(mt *keyMount) error {
	d := &disabling{request: k.newName("r"), mount: mt}
	k.disabled = append(k.disabled, d)
	delete(k.enabled, mt.Path)
	maps.DeleteFunc(mt.entries, func(key, _ string) bool { return strings.HasPrefix(key, otpPrefix) })
	hasProtectedKey := mt.entries[keyPrefix+"x"] == protectedKey || mt.entries[keyPrefix+"y"] == protectedKey
	if mt.Type == retainedType && hasProtectedKey {
		d.deadline = k.model.at.Add(week)
		k.cases["retained"]++
	} else {
		k.cases["not retained"]++
	}
	retention := &fsm.Retention{Request: d.request, Rules: retentionRules}
	return k.send(&fsm.DisableMount{Caller: k.root(), Path: mt.Path, Retention: retention}, 0)
}

// undo brings a mount back at the path to, or at its own if that is "".
func (k *retentionRun) undo(d *disabling, to string) error {
	undo, path := &fsm.ReturnRetained{Request: d.request, To: strings.TrimSuffix(to, "/")}, cmp.Or(to, d.mount.Path)
	switch {
	case !k.isRetained(d):
		if d.deadline != 0 {
			k.cases["expired"]++
		}
		return k.send(undo, fsm.NotFound)
	case d.mount.lease != "":
		k.cases["still ending"]++
		return k.send(undo, fsm.Unavailable)
	case k.enabled[path] != nil:
		k.cases["path taken"]++
		return k.send(undo, fsm.Conflict)
	case path != d.mount.Path:
		k.cases["returned elsewhere"]++
	case k.model.at == d.deadline-1:
		k.cases["returned in its last instant"]++
	default:
		k.cases["returned"]++
	}
	d.deadline = 0
	k.enabled[path] = &keyMount{Mount: d.mount.Mount, entries: d.mount.entries}
	k.enabled[path].Path = path
	return k.send(undo, 0)
}

func (k *retentionRun) erase(d *disabling) error {
	erase := &fsm.EraseRetained{Caller: k.root(), Request: d.request}
	if !k.isRetained(d) {
		return k.send(erase, fsm.NotFound)
	}
	d.deadline = 0
	k.cases["erased"]++
	return k.send(erase, 0)
}

// finishRevocations removes the resources of the disabled mounts, whose leases must have ended at once.
func (k *retentionRun) finishRevocations() error {
	for _, d := range k.disabled {
		if id := d.mount.lease; id != "" {
			turn, isDue := k.dueRevocations()[id]
			if !isDue {
				return fmt.Errorf("the revocation of the lease %s of a disabled mount is not due", id)
			}
			d.mount.lease = ""
			if err := k.send(&fsm.FinishRevocation{ID: id, Turn: turn}, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *retentionRun) compareMounts() error {
	table := k.machine.MountTable()
	if got := table.All(); len(got) != len(k.enabled) {
		return fmt.Errorf("got the mounts %+v, want %d", got, len(k.enabled))
	}
	for path, want := range k.enabled {
		got, _ := table.Get(path)
		entries := map[string]string{}
		for key, e := range table.Storage(got.UUID).All {
			entries[key] = string(e.Value)
		}
		if got.UUID != want.UUID || got.Accessor != want.Accessor || !maps.Equal(entries, want.entries) {
			return fmt.Errorf("got the mount %+v with the entries %v, want %+v", got, entries, *want)
		}
	}
	return nil
}

func (k *retentionRun) compareRetained() error {
	var got, want []string
	for _, r := range k.machine.Retained().Requests(k.model.at) {
		got = append(got, fmt.Sprint(r.ID, " of ", r.Mount, " until ", r.Deadline))
	}
	for _, d := range k.disabled {
		if k.isRetained(d) {
			want = append(want, fmt.Sprint(d.request, " of ", d.mount.Path, " until ", d.deadline))
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	memory := k.machine.MemoryByArea()["retained_mounts"]
	if !slices.Equal(got, want) || (memory > 0) != (len(want) > 0) {
		return fmt.Errorf("got %d bytes for the retained requests %q, want %q", memory, got, want)
	}
	return nil
}
