package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// maxBatches bounds the number of batch tokens that the model tracks.
const maxBatches = 200

// batch is a batch token of the model.
type batch struct {
	token   *fsm.BatchToken
	revoked bool
}

// batchModel models data keys and batch tokens.
type batchModel struct {
	keys     []keyring.Key
	wrapped  keyring.WrappedKey
	rotation keyring.Rotation
	tokens   []*batch
}

// issueBatchToken sometimes issues a batch token, as an up-to-date node does without a log entry.
func (r *run) issueBatchToken() {
	g, s := r.gen, &r.model.batches
	if g.r.IntN(4) != 0 {
		return
	}
	b := &fsm.BatchToken{
		Path: paths[g.r.IntN(len(paths))], Created: r.model.at, TTL: g.seconds(1, 120),
		Policies: slices.DeleteFunc(g.policies(), func(p string) bool { return p == policy.Root }),
		Issued:   r.machine.StateVersion(),
	}
	if n := r.model.find(fsm.Target{Token: g.target()}); n != nil && g.r.IntN(3) != 0 {
		b.Parent = n.rec.Accessor
	}
	if s.tokens = append(s.tokens, &batch{token: b}); len(s.tokens) > maxBatches {
		s.tokens = s.tokens[1:]
	}
}

// batchAlive reports whether a batch token is valid. Unlike production, the simulation reuses
// accessors, so the parent is the current holder of the accessor.
func (m *model) batchAlive(b *batch) bool {
	return !b.revoked && b.token.Created.Add(b.token.TTL) > m.at &&
		(b.token.Parent == "" || m.find(fsm.Target{Accessor: b.token.Parent}) != nil)
}

// revokeBelow revokes the batch tokens below a path that ends in a slash.
func (m *batchModel) revokeBelow(path string) {
	for _, b := range m.tokens {
		b.revoked = b.revoked || strings.HasPrefix(b.token.Path+"/", path)
	}
}

// batchCommand makes a command that involves data keys or a batch token.
func (g *generator) batchCommand() fsm.Command {
	s := &g.m.batches
	switch g.r.IntN(8) {
	case 0:
		k := keyring.Key{Term: uint32(len(s.keys) + 1), Seal: keyring.SealID{1}, Sealed: []byte{byte(g.r.IntN(256))}}
		if g.r.IntN(4) == 0 {
			k.Term = uint32(g.r.IntN(3))
		}
		if g.r.IntN(6) == 0 {
			k.Sealed = nil
		}
		return &fsm.AddKey{Caller: g.caller(), Key: k}
	case 1:
		interval := []time.Duration{0, time.Hour, 24 * time.Hour}[g.r.IntN(3)]
		return &fsm.PutKeyRotation{Caller: g.caller(), Interval: &interval}
	case 2:
		return &fsm.IssueBatch{Caller: g.caller(), Role: []string{"", "a"}[g.r.IntN(2)], Policies: g.policies()}
	case 3:
		path := mountPaths[g.r.IntN(len(mountPaths))]
		if t, ok := g.transact(path, g.m.mounts.uuid[path]).(*fsm.Transact); ok {
			t.Login = nil
			return &fsm.BatchLogin{Transact: *t, Alias: []string{"amy", "bob", ""}[g.r.IntN(3)]}
		}
	case 4:
		return g.sealKeyCommand()
	}
	return g.byBatch()
}

// byBatch makes a command whose caller is a batch token, dead or alive.
func (g *generator) byBatch() fsm.Command {
	all := g.m.batches.tokens
	if len(all) == 0 {
		return &fsm.Tick{}
	}
	asked := fsm.Caller{Epoch: g.caller().Epoch}
	inner := []fsm.Command{
		&fsm.PutPolicy{Caller: asked, Policy: policy.Policy{Name: "c", Text: fmt.Sprint(g.r.IntN(100))}},
		&fsm.PutRole{Caller: asked, Role: role.Role{Name: "a"}},
		&fsm.RevokeToken{Caller: asked, Target: g.targetRef()},
		&fsm.RevokePrefix{Caller: asked, Prefix: prefixes[g.r.IntN(len(prefixes))]},
		&fsm.AddKey{
			Caller: asked,
			Key: keyring.Key{
				Term: uint32(len(g.m.batches.keys) + g.r.IntN(2)), Seal: keyring.SealID{1}, Sealed: []byte{1},
			},
		},
		&fsm.UseToken{Caller: asked}, // charges no use, because the caller is the batch token
	}[g.r.IntN(6)]
	c, err := fsm.NewByBatch(all[len(all)-1-g.r.IntN(min(len(all), 20))].token, inner)
	if err != nil {
		panic(err)
	}
	return c
}

// applyBatch applies a command made by batchCommand.
func (m *model) applyBatch(c fsm.Command, caller *modelToken) fsm.Code {
	s := &m.batches
	switch c := c.(type) {
	case *fsm.AddKey:
		if len(c.Key.Sealed) == 0 {
			return fsm.Invalid
		}
		m.addKey(c.Key)
	case *fsm.PutKeyRotation:
		if *c.Interval == time.Hour {
			return fsm.Invalid
		}
		s.rotation.Interval = *c.Interval
	case *fsm.IssueBatch:
		if caller == nil || caller.rec.NumUses > 0 {
			return fsm.Invalid
		}
	case *fsm.BatchLogin:
		u := lockout.User{Mount: c.Transact.UUID, Alias: c.Alias}
		if c.Alias != "" && m.mounts.isLocked(u, m.at) {
			return fsm.Forbidden
		}
		code, _ := m.transact(&c.Transact)
		if code == 0 {
			delete(m.mounts.failed, u)
		}
		return code
	}
	return 0
}

// stepBatch applies a command whose caller is a batch token.
func (m *model) stepBatch(o *fsm.ByBatch) outcome {
	if !m.batchAlive(&batch{token: &o.Token, revoked: m.batches.isRevoked(&o.Token)}) {
		return outcome{code: fsm.Forbidden, uses: -1}
	}
	c := mustCommand(fsm.Item{Kind: o.Inner, Body: o.Body})
	caller := m.asToken(&o.Token)
	if caller.parent != nil && m.stage == raised {
		caller.rec.Login.Entity = caller.parent.rec.Login.Entity
	}
	if m.batchCeilingsChanged(&o.Token, callerOf(c).Epoch) {
		return outcome{stale: true, uses: -1}
	}
	if m.stale(c, caller, callerOf(c).Epoch) || m.suspended(c, caller) || !m.preconditionsHold(c) {
		return outcome{stale: true, uses: -1}
	}
	a := outcome{uses: -1}
	a.code, a.record = m.apply(c, nil)
	return a
}

// asToken returns a batch token in the form that filters read. It always counts as just used.
func (m *model) asToken(b *fsm.BatchToken) *modelToken {
	return &modelToken{rec: b.Record(token.Hash{}), parent: m.accessors[b.Parent], lastUsed: m.at}
}

// isRevoked reports whether a path or a filter has revoked t. Issued identifies the token, because the
// simulation issues at most one per state version.
func (m *batchModel) isRevoked(t *fsm.BatchToken) bool {
	return slices.ContainsFunc(m.tokens, func(b *batch) bool { return b.token.Issued == t.Issued && b.revoked })
}

// compareBatches checks the machine's keys and the validity of batch tokens against the model.
func (m *model) compareBatches(machine *fsm.Machine) error {
	s, ring := &m.batches, machine.Keyring()
	if ring.Rotation != s.rotation {
		return fmt.Errorf("keyring rotated %+v, want %+v", ring.Rotation, s.rotation)
	}
	if err := s.compareKeys(ring); err != nil {
		return err
	}
	for _, b := range s.tokens {
		if got, want := machine.BatchAlive(b.token, m.at), m.batchAlive(b); got != want {
			return fmt.Errorf("batch token %+v alive %v, want %v", *b.token, got, want)
		}
	}
	return nil
}
