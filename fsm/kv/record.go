package kv

import (
	"encoding/binary"
	"math"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/paged"
	"github.com/tokengrove/grove/fsm/token"
)

// The rows of a secret. The layout is on disk: never change it. Numbers in headers are uvarints, and
// a text is its length and its bytes. No name contains the byte 0, so the rows of a secret are
// adjacent, and secrets are sorted by name.
//
//	key                   header                                                          payload
//	name 0                created updated current oldest metadata_version
//	                      max_versions delete_after flags
//	name 0 number:u64be   created deletion destroyed binding:text accessor:text actor:text  the sealed value
//
// The row with the number 0 holds the custom metadata, if the secret has any.
const (
	endOfName   = "\x00"
	numberBytes = 8
)

// The flags of a secret.
const (
	flagCASRequired         = 1
	flagMetadataCASRequired = 2
	flagCustomMetadata      = 4
)

// CustomMetadata is the number of the row that holds the custom metadata of a secret.
const CustomMetadata = 0

// SealContext separates the values from all other data that the keyring encrypts.
const SealContext = "kv"

// BindingBytes is the length of Version.Binding.
const BindingBytes = 16

// Secret is the metadata of one name.
type Secret struct {
	Created, Updated token.Instant
	// Current is the number of the newest version, and 0 if there is none. Oldest is that of the
	// oldest version, and 0 until the history has reached its limit.
	Current, Oldest uint64
	// MetadataVersion counts the writes of the settings and the custom metadata.
	MetadataVersion uint64
	Settings
	HasCustomMetadata bool
}

// Version is one value of a secret.
type Version struct {
	Number  uint64
	Created token.Instant
	// Deletion is the time from which the version is deleted, or 0.
	Deletion  token.Instant
	Destroyed bool
	// Sealed is the encrypted value, and Binding ties it to its mount, name and number. Both are
	// empty after destruction.
	Sealed, Binding string
	// Accessor and Actor are the accessor and the display name of the token that wrote the version.
	Accessor token.Accessor
	Actor    string
}

// Deleted reports whether the version is deleted at now.
func (v *Version) Deleted(now token.Instant) bool { return v.Deletion != 0 && v.Deletion <= now }

// Readable reports whether the version is neither deleted nor destroyed at now.
func (v *Version) Readable(now token.Instant) bool { return !v.Destroyed && !v.Deleted(now) }

// first returns the number of the oldest version. It is above Current if there is none.
func (s *Secret) first() uint64 { return max(1, s.Oldest) }

// Versions returns the number of versions that the secret keeps.
func (s *Secret) Versions() int { return int(s.Current + 1 - s.first()) }

func appendSecretKey(b []byte, name string) []byte { return append(append(b, name...), endOfName...) }

func appendVersionKey(b []byte, name string, number uint64) []byte {
	return binary.BigEndian.AppendUint64(appendSecretKey(b, name), number)
}

func versionKey(name string, number uint64) string {
	var b [128]byte
	return string(appendVersionKey(b[:0], name, number))
}

// splitKey returns the name in a key. number is empty for the row of the secret itself.
func splitKey(key string) (name, number string) {
	name, number, _ = strings.Cut(key, endOfName)
	return name, number
}

// Name returns the name of the secret that the row belongs to.
func (r Row) Name() string {
	name, _ := splitKey(r.Key)
	return name
}

func flag(set bool, value uint64) uint64 {
	if set {
		return value
	}
	return 0
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func (s *Secret) row(name string) Row {
	flags := flag(s.CASRequired, flagCASRequired) | flag(s.MetadataCASRequired,
		flagMetadataCASRequired) | flag(s.HasCustomMetadata, flagCustomMetadata)
	var buffer [128]byte
	b := appendSecretKey(buffer[:0], name)
	both := string(appendNumbers(b, uint64(s.Created), uint64(s.Updated), s.Current, s.Oldest, s.MetadataVersion,
		uint64(s.MaxVersions), uint64(s.DeleteAfter), flags))
	return Row{Key: both[:len(b)], Header: both[len(b):]}
}

func (v *Version) row(name string) Row {
	var buffer [192]byte
	b := appendVersionKey(buffer[:0], name, v.Number)
	keyLength := len(b)
	b = appendNumbers(b, uint64(v.Created), uint64(v.Deletion), flag(v.Destroyed, 1))
	for _, text := range []string{v.Binding, string(v.Accessor), v.Actor} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	both := string(b)
	return Row{Key: both[:keyLength], Header: both[keyLength:], Payload: v.Sealed}
}

// headerReader decodes a header. A damaged header yields zero values, which Table.Check detects.
type headerReader struct{ rest string }

func (h *headerReader) number() (n uint64) {
	n, h.rest, _ = paged.CutUvarint(h.rest)
	return n
}

func (h *headerReader) text() (s string) {
	n := h.number()
	n = min(n, uint64(len(h.rest)))
	s, h.rest = h.rest[:n], h.rest[n:]
	return s
}

func decodeSecret(r *Row) (s Secret) {
	h := headerReader{r.Header}
	s.Created, s.Updated = token.Instant(h.number()), token.Instant(h.number())
	s.Current, s.Oldest, s.MetadataVersion = h.number(), h.number(), h.number()
	s.MaxVersions, s.DeleteAfter = uint32(min(h.number(), math.MaxUint32)), time.Duration(h.number())
	flags := h.number()
	s.CASRequired, s.MetadataCASRequired, s.HasCustomMetadata = flags&flagCASRequired != 0,
		flags&flagMetadataCASRequired != 0, flags&flagCustomMetadata != 0
	return s
}

func decodeVersion(r *Row) Version {
	h := headerReader{r.Header}
	return Version{
		Number:  binary.BigEndian.Uint64([]byte(r.Key[len(r.Key)-numberBytes:])),
		Created: token.Instant(h.number()), Deletion: token.Instant(h.number()), Destroyed: h.number() != 0,
		Binding: h.text(), Accessor: token.Accessor(h.text()), Actor: h.text(), Sealed: r.Payload,
	}
}

// Usage counts the content of a Table or of a Selection.
type Usage struct {
	Secrets, Versions int
	Memory            int // the estimate for the memory budget, in bytes
}

// rowBytes is the memory of a row besides its texts: the lengths, and its share of the page index.
const rowBytes = 24

// add counts a row with the factor 1, and forgets it with -1.
func (u *Usage) add(r *Row, factor int) {
	switch _, number := splitKey(r.Key); {
	case number == "":
		u.Secrets += factor
	case strings.Trim(number, "\x00") != "":
		u.Versions += factor
	}
	memory := rowBytes + footprint.Text(len(r.Key)+len(r.Header)+len(r.Payload))
	if len(r.Payload) > paged.MaxInline {
		memory += footprint.TreeEntry + len(r.Key)
	}
	u.Memory += factor * memory
}
