package idtoken

import (
	"context"
	"encoding/json"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

const rotationCheckInterval = 10 * time.Second

// Store gives access to the replicated state.
type Store interface {
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
}

// Rotator rotates each key after its rotation period. It runs on the leader.
type Rotator struct {
	Store  Store
	Sealer engine.Sealer
	Log    func(text string, args ...any)
	Now    func() time.Time
	// Schedule admits the generation of a key. If it is nil, there is no limit.
	Schedule func(context.Context, engine.Work) (leave func(), err error)

	cache KeyCache
}

// Run calls RotateDue periodically until ctx ends.
func (r *Rotator) Run(ctx context.Context) {
	for {
		select {
		case <-time.After(engine.UntilTick(rotationCheckInterval)):
			r.RotateDue(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// RotateDue rotates the keys that are due, and logs failures.
func (r *Rotator) RotateDue(ctx context.Context) {
	var settings setting.Table
	now := token.InstantOf(r.Now())
	r.Store.View(func(m *fsm.Machine) { settings, now = m.Settings(), m.Now(now) })
	keys, err := r.cache.Keys(settings)
	if err != nil {
		r.Log("failed to load the keys of identity tokens", "error", err)
	}
	for name, k := range keys.ByName { // order: independent
		if now.Sub(k.Rotated) < k.RotationPeriod || ctx.Err() != nil {
			continue
		}
		if err := r.rotate(ctx, settings, KeyPrefix+name, now); err != nil {
			r.Log("failed to rotate a key of identity tokens", "key", name, "error", err)
		}
	}
}

// rotate has no effect if the key has changed since settings were read.
func (r *Rotator) rotate(ctx context.Context, settings setting.Table, path string, now token.Instant) error {
	k, err := Load[Key](settings, path)
	if err != nil {
		return err
	}
	if err := r.generate(ctx, k, now); err != nil {
		return err
	}
	value, err := json.Marshal(k)
	if err != nil {
		return err
	}
	result, err := r.Store.Propose(ctx, &fsm.PutSetting{
		Entry: setting.Entry{Key: path, Value: value}, Reads: []setting.Read{settings.Read(path)},
	})
	if err != nil {
		return err
	}
	return result.Err()
}

// generate gives k its next key pair when the scheduler admits that.
func (r *Rotator) generate(ctx context.Context, k *Key, now token.Instant) error {
	if r.Schedule != nil {
		leave, err := r.Schedule(ctx, engine.ShortWork)
		if err != nil {
			return err
		}
		defer leave()
	}
	// The wait and the earlier keys take time, so each rotation reads the clock again.
	return k.Rotate(r.Sealer, max(now, token.InstantOf(r.Now())), k.VerificationTTL)
}
