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
	"github.com/tokengrove/grove/fsm/token"
)

// owedContext is the associated data of fsm.OwedRevocation.Sealed, which is the JSON of a Revocation.
const owedContext = "adoption revocation"

// Revocation names a token of the old server by its ID or its accessor.
type Revocation struct {
	Token    token.ID       `json:"token,omitempty"`
	Accessor token.Accessor `json:"accessor,omitempty"`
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

// Revoke ends a token with its children and leases.
func (s *OldServer) Revoke(ctx context.Context, r Revocation) error {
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
	var settled []token.Accessor
	for _, o := range owed {
		if failure := s.sendOne(sending, keys, o); failure == nil {
			settled = append(settled, o.Key)
		} else if err == nil {
			err = fmt.Errorf("a revocation still waits for the old server: %w", failure)
		}
	}
	for batch := range slices.Chunk(settled, fsm.MaxAdoptionChanges) {
		err = cmp.Or(Propose(ctx, store, &fsm.UpdateAdopted{Settled: batch}), err)
	}
	return err
}

func (s *OldServer) sendOne(ctx context.Context, keys Opener, o fsm.OwedRevocation) error {
	r, err := openRevocation(o, keys)
	if err != nil {
		return err
	}
	if err = s.Revoke(ctx, r); errors.Is(err, ErrForbidden) && s.hasEnded(ctx, r) {
		return nil
	}
	return unlessUnknown(err)
}

// hasEnded notices that an operator has revoked a token for which Grove's token lacks the right.
func (s *OldServer) hasEnded(ctx context.Context, r Revocation) bool {
	if r.Accessor == "" { // Revoke has looked the token up
		return false
	}
	_, err := s.LookupAccessor(ctx, r.Accessor)
	return errors.Is(err, ErrUnknownToken)
}
