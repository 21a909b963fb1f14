package archive

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// Keys are the means by which a reader opens an archive. Any one of them suffices.
type Keys struct {
	Seal   []seal.Key
	Unseal []string
	// Unwrap asks the reader's seal. It may be nil.
	Unwrap func(context.Context, keyring.WrappedKey) (seal.Key, error)
}

// Openers are a writer's seal key, and the forms in which its snapshots carry that key.
type Openers struct {
	Key     seal.Key
	Wrapped keyring.WrappedKey // may be zero
	Unseal  []UnsealOpener
}

// UnsealOpener is the escrow of a seal key for one set of unseal keys.
type UnsealOpener struct {
	seal.Recipient
	Escrow keyring.Escrow
}

// keyFile is the body of a key file. With only its ID, it records that the archive uses the key.
type keyFile struct {
	ID      keyring.SealID     `cbor:"1,keyasint"`
	Wrapped keyring.WrappedKey `cbor:"2,keyasint,omitzero"`
	// Linked is the key, encrypted with the seal key Via.
	Via    keyring.SealID `cbor:"3,keyasint,omitzero"`
	Linked []byte         `cbor:"4,keyasint,omitempty"`
	// Escrow is the key, encrypted for unseal keys. Anybody can do that, so Proof shows that a member did.
	Threshold    uint8                  `cbor:"5,keyasint,omitempty"`
	Fingerprints []fsm.ShareFingerprint `cbor:"6,keyasint,omitempty"`
	Escrow       []byte                 `cbor:"7,keyasint,omitempty"`
	Proof        []byte                 `cbor:"8,keyasint,omitempty"`
}

const linkContext = "archive key"

func linkFile(key, via seal.Key) keyFile {
	return keyFile{ID: key.ID(), Via: via.ID(), Linked: seal.DiskKey(via).Encrypt(key[:], linkContext)}
}

func escrowProof(authenticator []byte, key seal.Key) []byte {
	mac := hmac.New(sha256.New, authenticator)
	mac.Write(append([]byte("grove archive escrow\x00"), key[:]...))
	return mac.Sum(nil)
}

// files returns the key files of o.
func (o *Openers) files() []keyFile {
	files := []keyFile{{ID: o.Key.ID()}}
	if o.Wrapped.ID == o.Key.ID() {
		files = append(files, keyFile{ID: o.Key.ID(), Wrapped: o.Wrapped})
	}
	for _, u := range o.Unseal {
		if u.Escrow.ID == o.Key.ID() {
			files = append(files, keyFile{
				ID: o.Key.ID(), Threshold: u.Keys.Threshold, Fingerprints: u.Keys.Fingerprints,
				Escrow: u.Escrow.Data, Proof: escrowProof(u.Authenticator, o.Key),
			})
		}
	}
	return files
}

// name is the same for all files that give one key to one opener.
func (f *keyFile) name() string {
	opener := "used"
	switch {
	case f.Linked != nil:
		opener = fmt.Sprintf("key-%x", f.Via)
	case f.Escrow != nil:
		opener = fmt.Sprintf("unseal-%.8x", sha256.Sum256(f.Proof))
	case !f.Wrapped.IsZero():
		opener = fmt.Sprintf("seal-%.8x", sha256.Sum256(f.Wrapped.EnvelopeKey))
	}
	return fmt.Sprintf("%x-%s", f.ID, opener)
}

func (f *keyFile) encode() ([]byte, error) {
	body, err := cbor.Marshal(f)
	data := append(append([]byte(keyMagic), formatVersion), body...)
	sum := sha256.Sum256(data)
	return append(data, sum[:]...), err
}

func decodeKeyFile(name string, data []byte) (f keyFile, err error) {
	if err := checkMagic(data, keyMagic, len(keyMagic)+1+sha256.Size); err != nil {
		return f, err
	}
	end := len(data) - sha256.Size
	if sum := sha256.Sum256(data[:end]); !bytes.Equal(sum[:], data[end:]) {
		return f, errNotAuthentic
	}
	if f, err = decode[keyFile](data[len(keyMagic)+1 : end]); err == nil && f.name() != name {
		err = errNotAuthentic
	}
	return f, err
}

func (a *Archive) readKeyFile(ctx context.Context, name string) (keyFile, error) {
	data, err := a.get(ctx, keyFolder+"/"+name)
	if err != nil {
		return keyFile{}, err
	}
	f, err := decodeKeyFile(name, data)
	return f, a.damage(keyFolder+"/"+name, err)
}

// storeKeyFile creates a key file. It reports whether the file was there before.
func (a *Archive) storeKeyFile(ctx context.Context, f keyFile) (existed bool, err error) {
	data, err := f.encode()
	if err == nil {
		err = a.store.Create(ctx, keyFolder+"/"+f.name(), data)
	}
	if errors.Is(err, fs.ErrExist) {
		return true, nil
	}
	return false, err
}

// replaceKeyFile never deletes the damaged file, because an abandoned deletion could later hit the new one.
func (a *Archive) replaceKeyFile(ctx context.Context, f keyFile) error {
	data, err := f.encode()
	if err != nil {
		return err
	}
	return a.store.Replace(ctx, keyFolder+"/"+f.name(), data)
}

func (a *Archive) hasKeyFile(f keyFile) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.keyFiles, f.name())
}

// publish creates the key files that this Archive has not seen yet.
func (a *Archive) publish(ctx context.Context, files ...keyFile) error {
	for _, f := range files {
		if a.hasKeyFile(f) {
			continue
		}
		if _, err := a.storeKeyFile(ctx, f); err != nil {
			return err
		}
		a.mu.Lock()
		a.keyFiles = append(a.keyFiles, f.name())
		a.mu.Unlock()
	}
	return nil
}

// readerWith is withOnly for a reader that opens the key files when an object needs them.
func (a *Archive) readerWith(key seal.Key) *Archive {
	return &Archive{store: a.store, keys: map[keyring.SealID]seal.Key{key.ID(): key}}
}

// withOnly returns a reader that has one key, and those to which the key files lead from it. It shares the
// store of a.
func (a *Archive) withOnly(ctx context.Context, key seal.Key) (*Archive, error) {
	reader := a.readerWith(key)
	_, err := reader.loadKeys(ctx, keyring.SealID{})
	return reader, err
}

// WithLastKey returns a reader that has only the key of the last object, as a new cluster has. The nodes of the
// writer also hold earlier keys, and would not miss a key file. The result shares the store of a.
func (a *Archive) WithLastKey(ctx context.Context) (*Archive, error) {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil || w.end == nil {
		return a, err
	}
	return a.withOnly(ctx, w.end.key)
}

// SealKeys returns the known keys that the archive uses. They decrypt the data keys of replayed states.
func (a *Archive) SealKeys() []seal.Key {
	a.mu.Lock()
	defer a.mu.Unlock()
	var used []seal.Key
	if a.HadNoKeyFiles() {
		used = append(used, a.endKey)
	}
	for _, name := range a.keyFiles {
		if key, ok := a.keys[keyGivenBy(name)]; ok && !slices.Contains(used, key) {
			used = append(used, key)
		}
	}
	return used
}

// keyGivenBy returns the ID with which the name of a key file starts, or zero.
func keyGivenBy(file string) (id keyring.SealID) {
	text, _, _ := strings.Cut(file, "-")
	if b, err := hex.DecodeString(text); err == nil && len(b) == len(id) {
		id = keyring.SealID(b)
	}
	return id
}

// viaOf returns the key that opens a key file, and false if that is no link between two seal keys.
func viaOf(file string) (keyring.SealID, bool) {
	_, via, isLink := strings.Cut(file, "-key-")
	return keyGivenBy(via), isLink
}

// mayOpen reports whether the reader has the kind of opener that the name of a key file shows.
func (a *Archive) mayOpen(file string) bool {
	if via, isLink := viaOf(file); isLink {
		_, known := a.known(via)
		return known
	}
	return len(a.shares) > 0 && strings.Contains(file, "-unseal-") || a.unwrap != nil && strings.Contains(file, "-seal-")
}

func (a *Archive) learn(key seal.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.keys[key.ID()] = key
}

func (a *Archive) known(id keyring.SealID) (seal.Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key, ok := a.keys[id]
	return key, ok
}

// keyOf returns the key that encrypts an object. It may be newer than the last look at the key files.
func (a *Archive) keyOf(ctx context.Context, name string, data []byte) (seal.Key, error) {
	id, err := sealKeyOf(data)
	if err != nil {
		return seal.Key{}, a.damage(name, err)
	}
	if key, ok := a.known(id); ok {
		return key, nil
	}
	problems, err := a.loadKeys(ctx, id)
	if key, ok := a.known(id); ok || err != nil {
		return key, err
	}
	if a.HoldsKey != nil && a.HoldsKey(id) {
		return seal.Key{}, errors.New("the seal key was rotated meanwhile: repeat the request")
	}
	return seal.Key{}, a.damage(name, lockedError(fmt.Errorf("its seal key is %x, so the known keys are too old, "+
		"the object is altered, or the store has lost a file %s", id,
		a.store.URL(fmt.Sprintf("%s/%x-key-*", keyFolder, id))), problems))
}

func lockedError(cause error, problems []string) error {
	details := strings.Join(append([]string{""}, slices.Compact(problems)...), "; ")
	return fmt.Errorf("%w: %w%s; supply the unseal keys or the seal key of the cluster that wrote it "+
		"(-keys-file), or use its seal", ErrLocked, cause, details)
}

// loadKeys opens key files until it has the wanted key, or all that it can if that is zero. problems describes
// those that it should have been able to open.
func (a *Archive) loadKeys(ctx context.Context, wanted keyring.SealID) (problems []string, err error) {
	names, err := a.store.List(ctx, keyFolder)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return keyGivenBy(name).IsZero() })
	a.mu.Lock()
	a.keyFiles = slices.Clone(names)
	a.mu.Unlock()
	for learned := true; learned; {
		learned, problems = false, nil
		for _, name := range names {
			if _, ok := a.known(keyGivenBy(name)); ok || !a.mayOpen(name) {
				continue
			}
			var key seal.Key
			f, err := a.readKeyFile(ctx, name)
			if err != nil && !isDamage(err) {
				return nil, err
			} else if err == nil {
				if len(f.sharesAmong(a.shares)) > 0 {
					a.sharesFit.Store(true)
				}
				key, err = a.openKeyFile(ctx, f)
			}
			if err != nil {
				problems = append(problems, err.Error())
			} else if !key.IsZero() && key.ID() == f.ID {
				if a.learn(key); f.ID == wanted {
					return nil, nil
				}
				learned = true
			}
		}
	}
	if len(a.shares) > 0 && !a.sharesFit.Load() && len(problems) == 0 {
		problems = append(problems, fmt.Sprintf("no file %s is for these unseal keys, so they are other keys or "+
			"that file is missing", a.store.URL(keyFolder+"/*-unseal-*")))
	}
	return problems, nil
}

// sharesAmong returns the unseal keys that belong to the key file.
func (f *keyFile) sharesAmong(shares []shamir.Share) []shamir.Share {
	return slices.DeleteFunc(slices.Clone(shares), func(s shamir.Share) bool {
		return !slices.Contains(f.Fingerprints, s.Fingerprint())
	})
}

// openKeyFile returns the zero key for a file that is meant for another opener.
func (a *Archive) openKeyFile(ctx context.Context, f keyFile) (seal.Key, error) {
	name := keyFolder + "/" + f.name()
	if via, ok := a.known(f.Via); ok && f.Linked != nil {
		plain, err := seal.DiskKey(via).Decrypt(f.Linked, linkContext)
		if err != nil || len(plain) != seal.KeyLength {
			return seal.Key{}, a.damage(name, errNotAuthentic)
		}
		return seal.Key(plain), nil
	}
	if !f.Wrapped.IsZero() && a.unwrap != nil {
		key, err := a.unwrap(ctx, f.Wrapped)
		if errors.Is(err, seal.ErrNoService) {
			err = nil
		}
		return key, err
	}
	shares := f.sharesAmong(a.shares)
	if len(shares) == 0 {
		return seal.Key{}, nil
	} else if len(shares) < int(f.Threshold) {
		return seal.Key{}, fmt.Errorf("only %d of %d unseal keys were given", len(shares), f.Threshold)
	}
	key, err := openEscrow(f, shares)
	return key, a.damage(name, err)
}

func openEscrow(f keyFile, shares []shamir.Share) (seal.Key, error) {
	secret, err := shamir.Combine(shares)
	if err != nil {
		return seal.Key{}, err
	}
	key, err := seal.OpenEscrow(secret, keyring.Escrow{ID: f.ID, Data: f.Escrow})
	if err != nil {
		return seal.Key{}, err
	}
	r, err := seal.NewRecipient(secret, int(f.Threshold), f.Fingerprints)
	if err != nil || !hmac.Equal(f.Proof, escrowProof(r.Authenticator, key)) {
		return seal.Key{}, errNotAuthentic
	}
	return key, nil
}
