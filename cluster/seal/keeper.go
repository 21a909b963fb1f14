package seal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// serviceTimeout bounds one use of a key service.
const serviceTimeout = 10 * time.Second

// Service is the key service of a seal block.
type Service interface {
	// Type returns the label of the block, such as transit.
	Type() string
	// Wrap encrypts a key, and Unwrap decrypts the result. Both return when ctx ends.
	Wrap(ctx context.Context, plain []byte) ([]byte, error)
	Unwrap(ctx context.Context, wrapped []byte) ([]byte, error)
}

// ServiceError is the failure of a key service. A later attempt may succeed.
type ServiceError struct {
	Type string
	Err  error

	summary string // see Summary
}

// Error implements error.
func (e *ServiceError) Error() string { return fmt.Sprintf("seal %q: %v", e.Type, e.Err) }

// Unwrap returns the cause.
func (e *ServiceError) Unwrap() error { return e.Err }

// ErrNoService is wrapped by the error about an envelope whose type of seal is not configured.
var ErrNoService = errors.New("the configuration has no seal block of that type")

// Envelope is data that only a key service can open. The JSON names are on disk.
type Envelope struct {
	Type       string `json:"type"`        // of the seal
	WrappedKey []byte `json:"wrapped_key"` // the envelope key, encrypted by the service
	// Data is nonce [24]byte | XChaCha20-Poly1305 with the envelope key, bound to a purpose.
	Data []byte `json:"data"`
}

// envelopeKey is the key of a node's envelopes, in clear and as a key service has wrapped it.
type envelopeKey struct {
	plain    Key
	sealType string
	wrapped  []byte
	// ofActiveSeal is false for a key that a disabled seal has wrapped.
	ofActiveSeal bool
	recipients   []Recipient // open the key, if the seal is fsm.ShamirSeal
}

// Keeper holds a node's key services and its envelope key. The key stays in memory, so that a
// serving node makes envelopes without the service. A Keeper is safe for concurrent use.
type Keeper struct {
	active   Service   // nil without a seal
	services []Service // all that may unwrap, the active one first
	random   io.Reader
	shamir   bool // the unseal keys are the active seal
	implied  bool // see NewImpliedKeeper

	changing sync.Mutex // held while a new envelope key is made
	key      atomic.Pointer[envelopeKey]

	mu     sync.Mutex     // held while key and former change together
	former []*envelopeKey // of the former seals, the oldest first
	// dropped has the types of the key services that the node has left for unseal keys. They no longer open it.
	dropped []string
}

// NewKeeper makes a Keeper without an envelope key. active wraps new keys and may be nil. The
// disabled services only unwrap.
func NewKeeper(active Service, disabled []Service, random io.Reader) *Keeper {
	k := &Keeper{active: active, services: disabled, random: random}
	if active != nil {
		k.services = append([]Service{active}, disabled...)
	}
	return k
}

// Type returns the type of the active key service, or "" if there is none.
func (k *Keeper) Type() string {
	if k.active == nil {
		return ""
	}
	return k.active.Type()
}

// IsRemoving reports whether all seals are disabled, which is how an operator removes a seal.
func (k *Keeper) IsRemoving() bool { return k.active == nil && len(k.services) > 0 }

// HasKey reports whether Seal returns envelopes.
func (k *Keeper) HasKey() bool { return k.key.Load() != nil }

// HasKeyOf reports whether wrappedKey is the present envelope key.
func (k *Keeper) HasKeyOf(wrappedKey []byte) bool {
	key := k.key.Load()
	return key != nil && bytes.Equal(key.wrapped, wrappedKey)
}

// WrappedKey returns the present envelope key as its seal has wrapped it, or "".
func (k *Keeper) WrappedKey() string {
	if key := k.key.Load(); key != nil {
		return string(key.wrapped)
	}
	return ""
}

// Renew replaces the envelope key with a new one of the active seal. Without an active seal it drops
// the key. The key of another seal becomes that of a former seal. After an error nothing has changed.
func (k *Keeper) Renew(ctx context.Context) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	next, err := k.newKey(ctx)
	if err == nil {
		k.setKeys(next, k.formerAfter(ctx, next))
	}
	return err
}

// newKey returns the next envelope key, or nil without an active seal.
func (k *Keeper) newKey(ctx context.Context) (*envelopeKey, error) {
	switch recipients := k.Recipients(); {
	case k.shamir && len(recipients) == 0:
		return k.key.Load(), nil // WrapFor makes the first key
	case k.WantsUnsealKeys():
		return k.newKeyFor(recipients)
	case k.active == nil:
		return nil, nil
	}
	plain, err := NewKey(k.random)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	wrapped, err := k.active.Wrap(ctx, plain[:])
	if err != nil {
		return nil, &ServiceError{Type: k.Type(), Err: fmt.Errorf("wrapping a key: %w", err)}
	}
	// With a credential that may only encrypt, the node would never start again.
	back, err := unwrapKey(ctx, k.active, wrapped)
	if err != nil {
		return nil, err
	}
	if back != plain {
		return nil, &ServiceError{Type: k.Type(), Err: errors.New("the service unwraps another key than it has wrapped")}
	}
	return &envelopeKey{plain: plain, sealType: k.Type(), wrapped: wrapped, ofActiveSeal: true}, nil
}

// Seal puts plain into an envelope that opens only for the same purpose. It does not call the
// service. It returns nil if the Keeper has no envelope key.
func (k *Keeper) Seal(purpose string, plain []byte) (*Envelope, error) {
	key := k.key.Load()
	if key == nil {
		return nil, nil
	}
	return key.seal(k.random, purpose, plain)
}

func (key *envelopeKey) seal(random io.Reader, purpose string, plain []byte) (*Envelope, error) {
	data, err := sealInto(nil, key.plain.cipher(), random, plain, envelopeContext(purpose))
	if err != nil {
		return nil, err
	}
	return &Envelope{Type: key.sealType, WrappedKey: key.wrapped, Data: data}, nil
}

// Open returns the content of an envelope. It asks the services of the envelope's type, unless the
// envelope has the present key. The error is a *ServiceError if they fail.
func (k *Keeper) Open(ctx context.Context, purpose string, e *Envelope) ([]byte, error) {
	plain, _, err := k.open(ctx, purpose, e)
	return plain, err
}

// Unseal is Open for a node's own envelope: its key becomes the envelope key.
func (k *Keeper) Unseal(ctx context.Context, purpose string, e *Envelope) ([]byte, error) {
	plain, key, err := k.open(ctx, purpose, e)
	if err == nil {
		k.key.Store(key)
	}
	return plain, err
}

func (k *Keeper) open(ctx context.Context, purpose string, e *Envelope) ([]byte, *envelopeKey, error) {
	key, err := k.findKey(ctx, e)
	if err != nil {
		return nil, nil, err
	}
	plain, err := openFrom(key.plain.cipher(), e.Data, envelopeContext(purpose))
	if err == nil {
		return plain, key, nil
	}
	// The data is only at fault if the service stands by its answer.
	again, againErr := k.findKey(ctx, e)
	switch {
	case againErr != nil:
		return nil, nil, againErr
	case again.plain != key.plain:
		return nil, nil, &ServiceError{
			Type: e.Type, Err: errors.New("the service has unwrapped one key to two different results"),
		}
	}
	return nil, nil, fmt.Errorf("the encrypted data is damaged, or the key service returns a wrong key: %w", err)
}

// findKey returns the key of an envelope. Two seals can have the same type during a migration, so
// it tries each.
func (k *Keeper) findKey(ctx context.Context, e *Envelope) (*envelopeKey, error) {
	if key := k.key.Load(); key != nil && bytes.Equal(key.wrapped, e.WrappedKey) {
		return key, nil
	}
	if e.Type == fsm.ShamirSeal {
		return nil, ErrNeedsUnsealKeys
	}
	var failures []error
	for i, s := range k.services {
		if s.Type() != e.Type {
			continue
		}
		plain, err := unwrapKey(ctx, s, e.WrappedKey)
		if err == nil {
			return &envelopeKey{
				plain: plain, sealType: e.Type, wrapped: e.WrappedKey, ofActiveSeal: i == 0 && k.active != nil,
			}, nil
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return nil, fmt.Errorf("it is encrypted by a seal %.40q, and %w", e.Type, ErrNoService)
	}
	return nil, errors.Join(failures...)
}

func unwrapKey(ctx context.Context, s Service, wrapped []byte) (Key, error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	plain, err := s.Unwrap(ctx, wrapped)
	if err == nil && len(plain) != KeyLength {
		err = fmt.Errorf("got %d bytes, want %d", len(plain), KeyLength)
	}
	if err != nil {
		return Key{}, &ServiceError{Type: s.Type(), Err: fmt.Errorf("unwrapping a key: %w", err)}
	}
	return Key(plain), nil
}

func envelopeContext(purpose string) []byte { return []byte("grove envelope\x00" + purpose) }
