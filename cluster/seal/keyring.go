package seal

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// sealedVersion is the first byte of all sealed data.
const sealedVersion = 1

// headerLength is the length of version and term, which precede the nonce.
const headerLength = 1 + 4

// ErrNotSealed is wrapped by the errors about data that Seal did not produce in this cluster for
// the given context.
var ErrNotSealed = errors.New("the data was not sealed by this cluster for this context")

// Keyring seals and opens data with the data keys of the replicated state. It caches the decrypted
// data keys in memory.
type Keyring struct {
	view     func(func(*fsm.Machine))
	sealKeys func() Keys // the seal keys of this node; zero if it has none yet
	random   io.Reader

	mu            sync.Mutex
	cachedRing    *keyring.Ring // the ring that opened belongs to
	cachedSealKey Key           // the seal key that opened belongs to
	opened        map[uint32]cipher.AEAD
}

// New makes a Keyring. view gives access to the replicated state; own returns the seal key of the
// node.
func New(view func(func(*fsm.Machine)), own func() Key, random io.Reader) *Keyring {
	return NewWithKeys(view, func() Keys { return Keys{Current: own()} }, random)
}

// NewWithKeys is New for a node whose seal key can be rotated.
func NewWithKeys(view func(func(*fsm.Machine)), held func() Keys, random io.Reader) *Keyring {
	return &Keyring{view: view, sealKeys: held, random: random}
}

// currentRing returns the ring of the local replica.
func (k *Keyring) currentRing() (r *keyring.Ring) {
	k.view(func(m *fsm.Machine) { r = m.Keyring() })
	return r
}

// Seal encrypts plain with the newest key, bound to context:
//
// version u8 | term u32 | nonce [24]byte | XChaCha20-Poly1305, bound to version, term and context
func (k *Keyring) Seal(plain, context []byte) ([]byte, error) {
	r := k.currentRing()
	last := r.Last()
	if last.Term == 0 {
		return nil, fsm.Errorf(fsm.Unavailable,
			"the keyring of this cluster is not initialized yet: try again in a moment")
	}
	c, err := k.cipher(r, last)
	if err != nil {
		return nil, err
	}
	head := binary.BigEndian.AppendUint32([]byte{sealedVersion}, last.Term)
	sealed, err := sealInto(head, c, k.random, plain, additionalData(head, context))
	if err != nil {
		return nil, fmt.Errorf("sealing: %w", err)
	}
	return sealed, nil
}

// Open is the inverse of Seal. It returns ErrNotSealed if no key can open the data, and an
// Unavailable error if the seal key of this node cannot decrypt the data key of the term.
func (k *Keyring) Open(sealed, context []byte) ([]byte, error) {
	if len(sealed) < headerLength || sealed[0] != sealedVersion {
		return nil, ErrNotSealed
	}
	term := binary.BigEndian.Uint32(sealed[1:])
	r := k.currentRing()
	key, ok := r.Key(term)
	if !ok {
		return nil, fmt.Errorf("%w: the keyring has no term %d", ErrNotSealed, term)
	}
	c, err := k.cipher(r, key)
	if err != nil {
		return nil, err
	}
	plain, err := openFrom(c, sealed[headerLength:], additionalData(sealed[:headerLength], context))
	if err != nil {
		return nil, ErrNotSealed
	}
	return plain, nil
}

// additionalData returns the AEAD's associated data. The length of head is fixed, so head and
// context need no separator.
func additionalData(head, context []byte) []byte {
	return append(append(make([]byte, 0, len(head)+len(context)), head...), context...)
}

// Mint makes the data key of the next term.
func (k *Keyring) Mint() (keyring.Key, error) {
	var r *keyring.Ring
	var cluster string
	k.view(func(m *fsm.Machine) { r, cluster = m.Keyring(), m.ClusterIdentity().ClusterID })
	keys := k.sealKeys().Following(r)
	switch {
	case keys.Current.IsZero():
		return keyring.Key{}, fsm.Errorf(fsm.Unavailable, "this node has no seal key yet")
	case cluster == "":
		return keyring.Key{}, fsm.Errorf(fsm.Unavailable, "this node is not in a cluster yet")
	case keys.Generation < r.SealKey.Generation:
		return keyring.Key{}, fsm.Errorf(fsm.Unavailable,
			"this node has not fetched the rotated seal key yet: try again in a moment")
	}
	return keys.Current.NewDataKey(k.random, cluster, r.Last().Term+1)
}

// Check returns an error for the newest data key that this node cannot decrypt, if any.
func (k *Keyring) Check() error {
	r := k.currentRing()
	for i := len(r.Keys) - 1; i >= 0; i-- {
		if _, err := k.cipher(r, r.Keys[i]); err != nil {
			return err
		}
	}
	return nil
}

// cipher decrypts the data key of a term of r, or returns it from the cache.
func (k *Keyring) cipher(r *keyring.Ring, key keyring.Key) (cipher.AEAD, error) {
	held := k.sealKeys()
	own := held.Current
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cachedRing != r || k.cachedSealKey != own {
		k.cachedRing, k.cachedSealKey, k.opened = r, own, map[uint32]cipher.AEAD{}
	}
	if c, ok := k.opened[key.Term]; ok {
		return c, nil
	}
	if other, ok := held.Find(key.Seal); ok {
		own = other
	}
	data, err := own.unwrap(key)
	if err != nil {
		return nil, fsm.Errorf(fsm.Unavailable,
			"the data key of term %d is sealed under the seal key %x of cluster %s, "+
				"but this node has the seal key %x: "+
				"data sealed in that term cannot be read here. After a restore, "+
				"give a node the unseal keys of the snapshot with `grove operator unseal`",
			key.Term, key.Seal, key.Cluster, own.ID())
	}
	c := aeadOf(data)
	k.opened[key.Term] = c
	return c, nil
}
