package adoption

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// owedContext is the associated data of fsm.OwedRevocation.Sealed, which is the JSON of a Revocation.
const owedContext = "adoption revocation"

// loginTime is longer than any login that adopts a secret ID.
const loginTime = 10 * time.Minute

// Revocation names a credential of the old server: a token by its ID or accessor, or a secret ID.
type Revocation struct {
	Token    token.ID       `json:"token,omitempty"`
	Accessor token.Accessor `json:"accessor,omitempty"`
	Mount    string         `json:"mount,omitempty"`
	Role     string         `json:"role,omitempty"`
	SecretID string         `json:"secret_id,omitempty"`
	// AdoptionKey exists in the storage of Grove's mount once the secret ID is adopted.
	AdoptionKey string `json:"adoption_key,omitempty"`
}

// Seal returns the value of fsm.OwedRevocation.Sealed.
func (r Revocation) Seal(keys engine.Sealer) (string, error) {
	plain, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	sealed, err := keys.Seal(plain, []byte(owedContext))
	return string(sealed), err
}

func openRevocation(o fsm.OwedRevocation, keys Opener) (r Revocation, err error) {
	if o.Sealed == "" {
		return Revocation{Accessor: o.Key}, nil
	}
	plain, err := keys.Open([]byte(o.Sealed), []byte(owedContext))
	if err == nil {
		err = json.Unmarshal(plain, &r)
	}
	return r, err
}

// Revoke ends a secret ID, or a token with its children and leases.
func (s *OldServer) Revoke(ctx context.Context, r Revocation) error {
	if r.SecretID != "" {
		_, err := s.post(ctx, rolePath(r.Mount, r.Role)+"/secret-id/destroy",
			map[string]string{"secret_id": r.SecretID})
		return err
	}
	if r.Token != "" {
		t, err := s.Lookup(ctx, r.Token)
		if err != nil {
			return err
		}
		r.Accessor = t.Accessor
	}
	_, err := s.post(ctx, "auth/token/revoke-accessor", map[string]string{"accessor": string(r.Accessor)})
	return err
}

// RevokePrefix ends the tokens of the logins at or below a path, with their children. It refuses a path
// that covers Grove's own token.
func (s *OldServer) RevokePrefix(ctx context.Context, prefix string) error {
	self, err := s.LookupSelf(ctx)
	if err != nil {
		return err
	}
	if strings.HasPrefix(self.Path+"/", prefix+"/") {
		return fmt.Errorf("revoking %s at the old server would end Grove's token there", prefix)
	}
	_, err = s.post(ctx, "sys/leases/revoke-prefix/"+escapePath(prefix), nil)
	return err
}

// SendOwed sends revocations for at most the time limit, and settles those that have succeeded. It
// returns the first failure of the others. The caller has verified Grove's token at the old server.
func (s *OldServer) SendOwed(
	ctx context.Context, store Store, keys Opener, owed []fsm.OwedRevocation, limit time.Duration,
) (err error) {
	sending, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var settled []fsm.SettledRevocation
	for _, o := range owed {
		done, failure := s.sendOne(sending, store, keys, o)
		if done != nil {
			settled = append(settled, *done)
		} else if failure != nil && err == nil {
			err = fmt.Errorf("a revocation still waits for the old server: %w", failure)
		}
	}
	for batch := range slices.Chunk(settled, fsm.MaxAdoptionChanges) {
		err = cmp.Or(Propose(ctx, store, &fsm.UpdateAdopted{Settled: batch}), err)
	}
	return err
}

// sendOne returns nil without an error for a secret ID whose first login may still be under way.
func (s *OldServer) sendOne(
	ctx context.Context, store Store, keys Opener, o fsm.OwedRevocation,
) (*fsm.SettledRevocation, error) {
	r, err := openRevocation(o, keys)
	if err != nil {
		return nil, err
	}
	done := &fsm.SettledRevocation{Key: o.Key}
	if r.SecretID != "" {
		switch {
		case isAdopted(store, r):
			done.Destroyed, done.Role, done.Since = true, o.Role, o.Since
		case s.now().Sub(o.Since.Time()) < loginTime:
			return nil, nil
		default: // the login has failed, so the secret ID stays at the old server
			return done, nil
		}
	}
	if err = s.Revoke(ctx, r); errors.Is(err, ErrForbidden) && s.hasEnded(ctx, r) {
		return done, nil
	}
	if err != nil && !errors.Is(err, ErrUnknownToken) && !(r.SecretID != "" && isMissing(err)) {
		return nil, err
	}
	return done, nil
}

// hasEnded notices that an operator has revoked a credential for which Grove's token lacks the right.
func (s *OldServer) hasEnded(ctx context.Context, r Revocation) bool {
	if r.SecretID != "" {
		terms, err := s.SecretID(ctx, r.Mount, r.Role, r.SecretID)
		return terms == nil && err == nil
	}
	if r.Accessor == "" { // Revoke has looked the token up
		return false
	}
	_, err := s.LookupAccessor(ctx, r.Accessor)
	return errors.Is(err, ErrUnknownToken)
}

// isAdopted reports whether Grove has stored a secret ID. Without the mount, it may have.
func isAdopted(store Store, r Revocation) bool {
	var entry storage.Entry
	var mounted bool
	store.View(func(m *fsm.Machine) {
		mt, ok := m.MountTable().Get(r.Mount)
		entry, mounted = m.MountTable().Storage(mt.UUID).Find(r.AdoptionKey), ok
	})
	return !mounted || entry.Version != 0
}
