package sim

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

func compare(want outcome, got fsm.Result) error {
	uses := -1
	if got.Caller != nil {
		uses = int(got.Caller.UsesLeft)
	}
	if got.Code != want.code || got.Stale != want.stale || uses != want.uses {
		return fmt.Errorf("code %d (%s) stale %v uses %d, want code %d stale %v uses %d",
			got.Code, got.Message, got.Stale, uses, want.code, want.stale, want.uses)
	}
	if want.record == nil || got.Token == nil {
		if want.record != nil {
			return fmt.Errorf("no token in the result, want %+v", *want.record)
		}
		return nil
	}
	return sameRecord(*want.record, *got.Token)
}

func sameRecord(want, got token.Record) error {
	got.Login.Origin = "" // compareIncident checks its meaning
	if len(want.Policies) == 0 {
		want.Policies = nil
	}
	if len(got.Policies) == 0 {
		got.Policies = nil
	}
	if !reflect.DeepEqual(want, got) {
		return fmt.Errorf("token differs\n got %+v\nwant %+v", got, want)
	}
	return nil
}

// compareState checks the whole state against the model, the invariants, and a restored replica.
func (r *run) compareState() error {
	state := r.machine.Freeze()
	return errors.Join(
		r.compareTokens(),
		r.compareRequests(),
		r.model.compareKeys(r.machine),
		r.machine.Check(),
		r.model.audits.compare(r.machine.Audit()),
		r.model.mounts.compare(r.machine),
		r.model.rates.compare(r.machine),
		r.model.catalog.compare(r.machine),
		r.model.compareSecrets(r.machine),
		r.model.leases.compare(r.machine, r.model.at),
		r.model.certificates.compare(r.machine, r.model.at),
		r.model.compareLeaseQuotas(r.machine),
		r.model.identities.compare(r.machine.Identities()),
		r.model.compareRefusals(r.machine),
		r.model.compareApprovals(r.machine),
		r.model.compareMFA(r.machine.MFA()),
		r.model.compareOwnTokens(r.machine, r.index),
		r.model.compareBatches(r.machine),
		r.model.compareFilter(state, filterTexts[int(r.index)%len(filters)]),
		r.model.compareNotice(state, r.machine.Notices()),
		r.model.compareUsage(r.machine),
		r.model.compareImported(r.machine.ImportedKeys()),
		r.compareIncident(),
		r.compareReplica(),
	)
}

// compareTokens checks every token that ever existed against the model.
func (r *run) compareTokens() error {
	var live uint64
	for h, n := range r.model.tokens {
		alive := n.alive(r.model.at)
		got, ok := r.machine.Lookup(h, r.model.at)
		if ok != alive {
			return fmt.Errorf("token %s alive %v, want %v", h, ok, alive)
		}
		byName, named := r.machine.LookupAccessor(n.rec.Accessor, r.model.at)
		if named != ok || byName.Hash != got.Hash {
			return fmt.Errorf("accessor of %s finds %v %s", h, named, byName.Hash)
		}
		if err := compareCubbyhole(r.machine, h, n, alive, r.model.at); err != nil {
			return err
		}
		if !ok {
			continue
		}
		live++
		if r.index%recordsEvery != 0 {
			continue
		}
		if err := sameRecord(n.rec, got); err != nil {
			return err
		}
	}
	if n := r.machine.Tokens().Count(r.model.at); n != live {
		return fmt.Errorf("%d tokens counted, want %d", n, live)
	}
	return nil
}

// compareRequests checks which idempotent requests can be replayed.
func (r *run) compareRequests() error {
	for _, k := range r.model.requests {
		if _, ok := r.machine.Deduplication().Answer(k.caller.rec.Hash, k.key,
			r.model.at); ok != r.model.replayable(k) {
			return fmt.Errorf("request of %s with key %x: replayable %v, want %v", k.caller.rec.Hash, k.key[0], ok, !ok)
		}
	}
	return nil
}

// compareReplica restores the previous index and applies the last entry. The rows must equal those
// of the original machine.
func (r *run) compareReplica() error {
	replica, err := r.before.restore()
	if err != nil {
		return fmt.Errorf("restoring index %d: %w", r.index-1, err)
	}
	if _, err := replica.Apply(r.index, r.log[len(r.log)-1]); err != nil {
		return err
	}
	want, err := checkpointOf(r.machine)
	if err != nil {
		return err
	}
	got, err := encodeRows(replica)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want.rows) {
		return fmt.Errorf("a replica restored at index %d differs after entry %d", r.index-1, r.index)
	}
	r.before = want
	if r.index%fullEvery == 0 {
		return compareFile(r.machine)
	}
	return nil
}

// compareFile checks that a machine restored from a snapshot writes an identical snapshot.
func compareFile(m *fsm.Machine) error {
	var a, b bytes.Buffer
	if err := snapshot.Write(&a, m.Freeze()); err != nil {
		return err
	}
	file := bytes.Clone(a.Bytes())
	restored, err := snapshot.Read(&a)
	if err != nil {
		return err
	}
	if err := snapshot.Write(&b, restored.Freeze()); err != nil {
		return err
	}
	if !bytes.Equal(file, b.Bytes()) {
		return fmt.Errorf("a restored snapshot writes different bytes")
	}
	return nil
}
