package seal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// fileVersion is the format version of a sealed file. Earlier releases read credentials up to
// version 1, so they refuse the file instead of reporting damage.
const fileVersion = 2

// File is the form of a file whose content is in an envelope. The JSON names are on disk.
type File struct {
	Format   int       `json:"format_version"`
	Envelope *Envelope `json:"seal"`
	// Former holds the same content for each former seal. Releases up to 0.7.0 ignore it.
	Former []*Envelope `json:"former_seals,omitempty"`
	// Deprecated: files of release 0.9.0 may have this field, which has no effect.
	WasInClear bool `json:"was_in_clear,omitempty"`
}

// SealFile returns the bytes to store for a file with secret content. Without an envelope key, they
// are the content itself.
func (k *Keeper) SealFile(purpose string, content []byte) ([]byte, error) {
	return k.sealFile(k.key.Load(), nil, purpose, content)
}

// SealCredentials is SealFile for a file that the former seals open, too. encode returns the content, which
// must include the given keys for LoadFormerKeys.
func (k *Keeper) SealCredentials(purpose string, encode func([]StoredKey) ([]byte, error)) ([]byte, error) {
	present, former := k.keys()
	var stored []StoredKey
	for _, key := range append(former, present) {
		if key != nil && len(former) > 0 {
			stored = append(stored, StoredKey{
				Type: key.sealType, WrappedKey: key.wrapped, Key: key.plain[:], Recipients: key.recipients,
			})
		}
	}
	k.mu.Lock()
	for _, sealType := range k.dropped {
		stored = append(stored, StoredKey{Type: sealType})
	}
	k.mu.Unlock()
	content, err := encode(stored)
	if err != nil {
		return nil, err
	}
	return k.sealFile(present, former, purpose, content)
}

func (k *Keeper) sealFile(present *envelopeKey, former []*envelopeKey, purpose string, content []byte) ([]byte, error) {
	if present == nil {
		return content, nil
	}
	f := File{Format: fileVersion}
	for _, key := range append(former, present) {
		e, err := key.seal(k.random, purpose, content)
		if err != nil {
			return nil, err
		}
		if key == present {
			f.Envelope = e
		} else {
			f.Former = append(f.Former, e)
		}
	}
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encoding an envelope: %w", err)
	}
	return append(b, '\n'), nil
}

// ParseFile decodes a result of SealFile or SealCredentials. It returns zero if the file has no envelope.
func ParseFile(file []byte) (f File) {
	if json.Unmarshal(file, &f) != nil || f.Format != fileVersion || f.Envelope == nil {
		return File{}
	}
	f.Former = slices.DeleteFunc(f.Former, func(e *Envelope) bool { return e == nil })
	return f
}

// EnvelopeOf returns the envelope in a result of SealFile, or nil if the file has none.
func EnvelopeOf(file []byte) *Envelope { return ParseFile(file).Envelope }

// EnvelopeOfType returns the first envelope of a type of seal, or nil.
func (f File) EnvelopeOfType(sealType string) *Envelope {
	for _, e := range f.envelopes() {
		if e.Type == sealType {
			return e
		}
	}
	return nil
}

// UnsealKeysEnvelope returns the envelope that unseal keys open as the present or a former seal, or nil.
func (f File) UnsealKeysEnvelope() *Envelope { return f.EnvelopeOfType(fsm.ShamirSeal) }

func (f File) envelopes() []*Envelope {
	if f.Envelope == nil {
		return nil
	}
	return append([]*Envelope{f.Envelope}, f.Former...)
}

// UnsealFile is Unseal for the first envelope of f that opens. The error is that of the present seal, unless
// only a former one is configured.
func (k *Keeper) UnsealFile(ctx context.Context, purpose string, f File) (_ []byte, failure error) {
	envelopes := f.envelopes()
	if i := slices.IndexFunc(envelopes, func(e *Envelope) bool { return k.HasKeyOf(e.WrappedKey) }); i >= 0 {
		envelopes = envelopes[i : i+1] // no service is needed
	}
	for _, e := range envelopes {
		plain, err := k.Unseal(ctx, purpose, e)
		if err == nil {
			return plain, nil
		}
		if failure == nil || errors.Is(failure, ErrNoService) && errors.As(err, new(*ServiceError)) {
			failure = err
		}
	}
	return nil, failure
}
