package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	objectMagic   = "GROVEARC"
	keyMagic      = "GROVEKEY"
	formatVersion = 1
	prefixLength  = len(objectMagic) + 1 + len(keyring.SealID{})
)

// The folders of an archive.
const (
	chainFolder = "log"
	baseFolder  = "base"
	claimFolder = "claim"
	keyFolder   = "key"
)

// objectsPerFolder is the size of one page of a listing in S3.
const objectsPerFolder = 1000

func chainSubfolder(n uint64) string { return fmt.Sprintf("%s/%09d", chainFolder, n) }

func chainName(number uint64) string {
	return fmt.Sprintf("%s/%012d", chainSubfolder(number/objectsPerFolder), number)
}

func claimName(since token.Instant) string { return fmt.Sprintf("%s/%019d", claimFolder, since) }

// Entry is an entry of the Raft log. The CBOR keys of this file are in the archive: never reuse one.
type Entry struct {
	Index uint64 `cbor:"1,keyasint"`
	// At is the time of the machine after the entry.
	At token.Instant `cbor:"2,keyasint"`
	// Data is nil for a Raft configuration.
	Data []byte `cbor:"3,keyasint,omitempty"`
}

// Mark identifies a log entry by its content, so that a copy of a cluster cannot continue the log of the
// original. It is zero if the entry is unknown.
type Mark [sha256.Size]byte

// Position describes the archive after one chain object.
type Position struct {
	Cluster    string `cbor:"1,keyasint"`
	StoreEpoch uint64 `cbor:"2,keyasint,omitempty"`
	// Span is the number of the first object of the span, which lasts from From to To so far.
	Span uint64            `cbor:"3,keyasint"`
	From fsm.ArchiveMoment `cbor:"4,keyasint"`
	To   fsm.ArchiveMoment `cbor:"5,keyasint"`
	Mark Mark              `cbor:"6,keyasint,omitzero"` // of the entry at To
	// AfterGap reports that the archive lacks moments between the span before and this one.
	AfterGap bool          `cbor:"7,keyasint,omitempty"`
	LastBase token.Instant `cbor:"8,keyasint"`
	// Claimant is the cluster whose claim has ended the span, or "".
	Claimant string `cbor:"9,keyasint,omitempty"`
	// Abandoned is "" unless the cluster disables or moves its archive, and serves on without this one. It is then
	// the WriterConfig.Configuration that ends.
	Abandoned string `cbor:"11,keyasint,omitempty"`
	// Restored reports that the state at From comes from a restore. It has the index of the last entry before that.
	Restored bool `cbor:"12,keyasint,omitempty"`
}

// LogEnd identifies the last entry of a log. The zero LogEnd precedes all logs.
type LogEnd struct {
	StoreEpoch uint64 `cbor:"1,keyasint,omitempty"`
	Index      uint64 `cbor:"2,keyasint,omitempty"`
	Mark       Mark   `cbor:"3,keyasint,omitzero"`
	// SealKey encrypts the object with that entry. Only CheckTenure reports it.
	SealKey keyring.SealID `cbor:"4,keyasint,omitzero"`
}

// LogEnd returns the end of the log of the span's cluster.
func (p Position) LogEnd() LogEnd {
	return LogEnd{StoreEpoch: p.StoreEpoch, Index: p.To.Index, Mark: p.Mark}
}

// object is an object of the chain.
type object struct {
	Previous [sha256.Size]byte `cbor:"1,keyasint"`
	Position Position          `cbor:"2,keyasint"`
	Base     string            `cbor:"3,keyasint,omitempty"` // the name of a snapshot at Position.To
	Entries  []Entry           `cbor:"4,keyasint,omitempty"`
	Tenure   Tenure            `cbor:"5,keyasint"` // of its writer

	number uint64
	hash   [sha256.Size]byte // of the stored bytes
	stored []byte            // nil for an object that this process has written
	key    seal.Key
}

func (o *object) beginsSpan() bool { return o.Position.Span == o.number }

// check verifies what readers rely on to terminate and to keep the order of the log.
func (o *object) check() error {
	p := &o.Position
	if p.Span == 0 || p.Span > o.number || o.beginsSpan() && (o.Base == "" || len(o.Entries) > 0) {
		return errors.New("it belongs to no span")
	}
	index := p.From.Index
	for _, e := range o.Entries {
		if e.Index <= index {
			return fmt.Errorf("its entry %d is out of order", e.Index)
		}
		index = e.Index
	}
	if len(o.Entries) > 0 && index != p.To.Index {
		return fmt.Errorf("its entries end at %d instead of %d", index, p.To.Index)
	}
	return nil
}

// MaxEntries bounds the entries of an object.
const MaxEntries = 1 << 16

// decode refuses unknown fields, because a reader that ignored one could replay a wrong state.
func decode[T any](body []byte) (v T, err error) {
	mode, err := cbor.DecOptions{ExtraReturnErrors: cbor.ExtraDecErrorUnknownField}.DecMode()
	if err == nil {
		err = mode.Unmarshal(body, &v)
	}
	return v, err
}

// objectPrefix returns the clear start of an object that key encrypts.
func objectPrefix(key seal.Key) []byte {
	id := key.ID()
	return append(append([]byte(objectMagic), formatVersion), id[:]...)
}

func objectContext(key seal.Key, name string) string {
	return "archive\x00" + string(objectPrefix(key)) + name
}

// encrypt returns a claim, or the body of a chain object.
func encrypt[T any](key seal.Key, name string, v T) ([]byte, error) {
	body, err := cbor.Marshal(v)
	if err != nil {
		return nil, err
	}
	return seal.DiskKey(key).Encrypt(body, objectContext(key, name)), nil
}

// decrypt is the inverse of encrypt.
func decrypt[T any](key seal.Key, name string, ciphertext []byte) (v T, err error) {
	body, err := seal.DiskKey(key).Decrypt(ciphertext, objectContext(key, name))
	if err != nil {
		return v, errNotAuthentic
	}
	return decode[T](body)
}

// joinObject returns the stored form of a chain object, or of a claim without a body.
func joinObject(key seal.Key, claim, body []byte) []byte {
	return slices.Concat(binary.BigEndian.AppendUint16(objectPrefix(key), uint16(len(claim))), claim, body)
}

// splitObject is the inverse of joinObject.
func splitObject(data []byte) (claim, body []byte, err error) {
	const start = prefixLength + 2
	if err := checkMagic(data, objectMagic, start); err != nil {
		return nil, nil, err
	}
	end := start + int(binary.BigEndian.Uint16(data[prefixLength:]))
	if end > len(data) {
		return nil, nil, errNotAuthentic
	}
	return data[start:end], data[end:], nil
}

// encode returns the stored form of o. The key of the body depends on the claim, so an altered claim is damage.
func (o *object) encode() ([]byte, error) {
	name := chainName(o.number)
	var end LogEnd // a claimant begins a new timeline, so its log need not continue this one
	if o.Position.Claimant == "" {
		end = o.Position.LogEnd()
		end.SealKey = o.key.ID()
	}
	claim, err := o.Tenure.sealClaim(name, end)
	if err != nil {
		return nil, err
	}
	body, err := encrypt(o.key, name+string(claim), o)
	return joinObject(o.key, claim, body), err
}

// decodeObject is the inverse of object.encode.
func decodeObject(key seal.Key, number uint64, data []byte) (*object, error) {
	claim, body, err := splitObject(data)
	if err != nil {
		return nil, err
	}
	o, err := decrypt[object](key, chainName(number)+string(claim), body)
	if o.number, o.hash, o.key, o.stored = number, sha256.Sum256(data), key, data; err == nil {
		err = o.check()
	}
	if err != nil {
		return nil, err
	}
	return &o, nil
}

var errNotAuthentic = errors.New("it is truncated or altered, or is another object under this name")

// checkMagic verifies the start of an object or a key file of at least minLength bytes.
func checkMagic(data []byte, magic string, minLength int) error {
	switch {
	case len(data) < minLength || string(data[:len(magic)]) != magic:
		return errNotAuthentic
	case data[len(magic)] != formatVersion:
		return fmt.Errorf("it has format version %d, and this release reads version %d", data[len(magic)], formatVersion)
	}
	return nil
}

// sealKeyOf returns the ID of the key that encrypts an object.
func sealKeyOf(data []byte) (keyring.SealID, error) {
	if err := checkMagic(data, objectMagic, prefixLength); err != nil {
		return keyring.SealID{}, err
	}
	return keyring.SealID(data[len(objectMagic)+1:]), nil
}

// baseName holds the parts of the name of a base. They are authentic once the chain object names it.
type baseName struct {
	number, index uint64
	at            token.Instant
	random        string
}

func (b baseName) String() string {
	return fmt.Sprintf("%s/%012d-%d-%d-%s", baseFolder, b.number, b.index, b.at, b.random)
}

func parseBaseName(file string) (b baseName, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(file, "-", " "), "%d %d %d %s", &b.number, &b.index, &b.at, &b.random)
	return b, err == nil && b.String() == baseFolder+"/"+file
}
