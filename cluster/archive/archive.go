package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/snapshot"
)

// The errors that callers tell apart. Any error that is neither one of them nor a DamageError comes
// from the store, and a later attempt may succeed.
var (
	ErrEmpty    = errors.New("there is no archive")
	ErrLocked   = errors.New("no known key opens it")
	ErrNoMoment = errors.New("the archive does not have that moment")
	// ErrOtherKeys accompanies ErrLocked if no key file is for any of the reader's keys.
	ErrOtherKeys = errors.New("it uses other seal keys")
)

var errMissing = errors.New("it is missing")

// DamageError reports an object that a reader cannot use.
type DamageError struct {
	Object string // its URL
	// LastGood is the last moment before the object. It is zero if none is known.
	LastGood fsm.ArchiveMoment
	Err      error
}

// Error implements error.
func (e *DamageError) Error() string {
	text := fmt.Sprintf("cannot use the object %s of the archive: %v", e.Object, e.Err)
	if e.LastGood.Timeline == 0 {
		return text
	}
	return fmt.Sprintf("%s; the last good moment is %v", text, e.LastGood)
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

func isDamage(err error) bool {
	_, ok := errors.AsType[*DamageError](err)
	return ok
}

// withLastGood completes a DamageError, and returns other errors as they are.
func withLastGood(err error, last fsm.ArchiveMoment) error {
	if d, ok := errors.AsType[*DamageError](err); ok {
		return &DamageError{d.Object, last, d.Err}
	}
	return err
}

// Archive is a store with the keys that open its objects. It is safe for concurrent use, but its
// cursors and writers are not.
type Archive struct {
	// SkipStateHashes makes cursors ignore the primary's consistency checks, each of which reads the whole state.
	// The objects are authenticated all the same.
	SkipStateHashes bool
	// HoldsKey, unless it is nil, reports whether the reader's node has a seal key by now. An object with such a
	// key is not damaged: the archive must be opened again.
	HoldsKey func(keyring.SealID) bool
	// Meter, unless it is nil, can end a replay for lack of memory.
	Meter Meter

	store  Store
	shares []shamir.Share
	unwrap func(context.Context, keyring.WrappedKey) (seal.Key, error)
	// sharesFit is true once a key file for the shares was found.
	sharesFit atomic.Bool

	mu       sync.Mutex
	keys     map[keyring.SealID]seal.Key
	keyFiles []string // the names in keyFolder
	// endKey is the key of the last object if Open has found no key file, and otherwise zero.
	endKey seal.Key
}

// Meter watches the growth of a cursor's machine. Its errors are *fsm.Error, and mean no damage.
type Meter interface {
	// Base wraps the snapshot from which a machine is built.
	Base(io.Reader) io.Reader
	// Replayed is called before a cursor reads the next object, and at the end of Archive.Replay.
	Replayed(*fsm.Machine) error
}

func (a *Archive) meter(m *fsm.Machine) error {
	if a.Meter == nil {
		return nil
	}
	return a.Meter.Replayed(m)
}

// Open returns the archive in a store, which it owns from then on. It fails with ErrEmpty or ErrLocked
// unless the keys open at least a part of an archive.
func Open(ctx context.Context, store Store, keys Keys) (*Archive, error) {
	a := &Archive{store: store, unwrap: keys.Unwrap, keys: map[keyring.SealID]seal.Key{}}
	if err := a.unlock(ctx, keys); err != nil {
		store.Close()
		return nil, err
	}
	return a, nil
}

func (a *Archive) unlock(ctx context.Context, keys Keys) error {
	for _, key := range keys.Seal {
		a.learn(key)
	}
	var err error
	if a.shares, err = parseShares(keys.Unseal); err != nil {
		return err
	}
	switch problems, err := a.loadKeys(ctx, keyring.SealID{}); {
	case err != nil:
		return err
	case len(a.keyFiles) == 0:
		return a.unlockWithoutKeyFiles(ctx)
	case len(a.SealKeys()) == 0 && a.sharesFit.Load():
		return fmt.Errorf("the archive at %s: %w", a.URL(), lockedError(errors.New("these keys do not suffice"), problems))
	case len(a.SealKeys()) == 0:
		return fmt.Errorf("the archive at %s: %w", a.URL(), lockedError(ErrOtherKeys, problems))
	}
	return nil
}

// unlockWithoutKeyFiles succeeds if the reader has the seal key of the last object. Key files are the oldest
// objects, so a lifecycle rule of the bucket deletes them first.
func (a *Archive) unlockWithoutKeyFiles(ctx context.Context) error {
	last, err := a.lastNumber(ctx)
	if err != nil || last == 0 {
		return cmp.Or(err, fmt.Errorf("%w at %s", ErrEmpty, a.URL()))
	}
	data, err := a.get(ctx, chainName(last))
	if err != nil {
		return err
	}
	id, err := sealKeyOf(data)
	if err != nil {
		return a.damage(chainName(last), err)
	}
	if a.endKey, _ = a.known(id); a.endKey.IsZero() {
		return fmt.Errorf("the archive at %s: %w: %w", a.URL(), ErrLocked, a.missingKeyFiles())
	}
	return nil
}

func (a *Archive) missingKeyFiles() error {
	return fmt.Errorf("the key files in %s are missing, perhaps because a lifecycle rule has expired them, so neither "+
		"unseal keys nor a seal open the archive. The cluster that writes it stores them again while it runs. "+
		"Otherwise bring them back from the bucket's versions, or supply that cluster's seal key (-keys-file), "+
		"which `grove operator seal-key` prints", a.store.URL(keyFolder))
}

// HadNoKeyFiles reports whether Open has found no key file. Writer.SetKeys stores those of the present key again.
func (a *Archive) HadNoKeyFiles() bool { return !a.endKey.IsZero() }

// Create prepares an empty store for a writer. It refuses a store that ignores the condition of a write,
// because two writers could then replace each other's objects.
func Create(ctx context.Context, store Store, o Openers) error {
	if err := store.Init(ctx); err != nil {
		return err
	}
	a := &Archive{store: store}
	if err := a.publish(ctx, o.files()...); err != nil {
		return err
	}
	a.keys = map[keyring.SealID]seal.Key{o.Key.ID(): o.Key}
	err := a.CheckWrites(ctx)
	if errors.Is(err, ErrUnconditional) {
		for _, name := range a.keyFiles {
			err = errors.Join(err, store.Delete(ctx, keyFolder+"/"+name))
		}
	}
	return err
}

// ErrUnconditional is wrapped if a store lets two writers replace each other's objects.
var ErrUnconditional = errors.New("ignores the header If-None-Match, which an archive needs. Some stores, such as " +
	"Ceph 16, do that in a bucket with versions: suspend the versions, or use another bucket")

// CheckWrites returns an error unless the store accepts writes, and refuses one to a name that is taken. It
// writes a key file whose content never varies.
func (a *Archive) CheckWrites(ctx context.Context) error {
	for range 2 { // the file may have been missing
		if existed, err := a.storeKeyFile(ctx, keyFile{ID: a.SealKeys()[0].ID()}); err != nil || existed {
			return err
		}
	}
	return fmt.Errorf("the store of %s %w", a.URL(), ErrUnconditional)
}

// Close closes the store.
func (a *Archive) Close() { a.store.Close() }

// Store returns the store of the archive.
func (a *Archive) Store() Store { return a.store }

// URL returns the location of the archive.
func (a *Archive) URL() string { return a.store.URL("") }

func (a *Archive) damage(name string, err error) error { return damageOf(a.store, name, err) }

// damageOf returns a DamageError, or nil if err is.
func damageOf(store Store, name string, err error) error {
	if err == nil {
		return nil
	}
	return &DamageError{Object: store.URL(name), Err: err}
}

func (a *Archive) get(ctx context.Context, name string) ([]byte, error) {
	return getObject(ctx, a.store, name)
}

func getObject(ctx context.Context, store Store, name string) ([]byte, error) {
	data, err := store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, damageOf(store, name, errMissing)
	}
	return data, err
}

// getEncrypted returns an object and the key that it names.
func (a *Archive) getEncrypted(ctx context.Context, name string) ([]byte, seal.Key, error) {
	data, err := a.get(ctx, name)
	if err != nil {
		return nil, seal.Key{}, err
	}
	key, err := a.keyOf(ctx, name, data)
	return data, key, err
}

// readObject returns an authentic object of the chain.
func (a *Archive) readObject(ctx context.Context, number uint64) (*object, error) {
	data, key, err := a.getEncrypted(ctx, chainName(number))
	if err != nil {
		return nil, err
	}
	o, err := decodeObject(key, number, data)
	return o, a.damage(chainName(number), err)
}

// readBase passes the snapshot that o names to read, as it arrives. Errors of read count as damage, unless the
// store has caused them.
func (a *Archive) readBase(ctx context.Context, o *object, read func(io.Reader) error) error {
	stored, stop := a.openObject(ctx, o.Base)
	defer stop()
	prefix := make([]byte, prefixLength)
	n, _ := io.ReadFull(stored, prefix) // keyOf refuses a short one
	if stored.err != nil {
		return stored.err
	}
	key, err := a.keyOf(ctx, o.Base, prefix[:n])
	if err != nil {
		return err
	}
	plain, err := seal.DiskKey(key).NewSequentialReader(stored, objectContext(key, o.Base))
	if err == nil {
		err = read(plain)
	}
	if err != nil && !errors.Is(err, snapshot.ErrVersion) {
		err = fmt.Errorf("%w: %v", errNotAuthentic, err)
	}
	return cmp.Or(stored.err, a.damage(o.Base, err))
}

// verifyBase authenticates the base that o names.
func (a *Archive) verifyBase(ctx context.Context, o *object) error {
	return a.readBase(ctx, o, func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	})
}

// listNumbers returns the numbers in a folder in ascending order, and ignores other names.
func listNumbers(ctx context.Context, store Store, folder string) ([]uint64, error) {
	names, err := store.List(ctx, folder)
	return numbersAmong(names), err
}

// numbersAmong returns the names that are numbers, in order.
func numbersAmong(names []string) (numbers []uint64) {
	for _, name := range names {
		if n, err := strconv.ParseUint(name, 10, 64); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// firstNumber and lastNumber return the ends of the chain, or 0 if it has no object.
func (a *Archive) firstNumber(ctx context.Context) (uint64, error) {
	return a.endOfChain(ctx, slices.All)
}
func (a *Archive) lastNumber(ctx context.Context) (uint64, error) {
	return a.endOfChain(ctx, slices.Backward)
}

func (a *Archive) endOfChain(ctx context.Context, order direction) (uint64, error) {
	for number, err := range chainNumbers(ctx, a.store, order) {
		return number, err
	}
	return 0, nil
}

// direction is slices.All or slices.Backward.
type direction func([]uint64) iter.Seq2[int, uint64]

// chainNumbers yields the numbers of the chain objects in a store, and ends with the first error.
func chainNumbers(ctx context.Context, store Store, order direction) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		folders, err := listNumbers(ctx, store, chainFolder)
		for _, folder := range order(folders) {
			var numbers []uint64
			if numbers, err = listNumbers(ctx, store, chainSubfolder(folder)); err != nil {
				break
			}
			for _, number := range order(numbers) {
				if !yield(number, nil) {
					return
				}
			}
		}
		if err != nil {
			yield(0, err)
		}
	}
}

// listBases returns the bases in the order of the chain. The upload of some may never have been completed
// by a chain object.
func (a *Archive) listBases(ctx context.Context) (bases []baseName, err error) {
	names, err := a.store.List(ctx, baseFolder)
	for _, name := range names {
		if b, ok := parseBaseName(name); ok {
			bases = append(bases, b)
		}
	}
	return bases, err
}
