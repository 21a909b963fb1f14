package seal

import (
	"encoding/json"
	"fmt"
)

// fileVersion is the format version of a sealed file. Earlier releases read credentials up to
// version 1, so they refuse the file instead of reporting damage.
const fileVersion = 2

// sealedFile is the form of a file whose content is in an envelope.
type sealedFile struct {
	Format   int       `json:"format_version"`
	Envelope *Envelope `json:"seal"`
}

// SealFile returns the bytes to store for a file with secret content. Without an envelope key, they
// are the content itself.
func (k *Keeper) SealFile(purpose string, content []byte) ([]byte, error) {
	e, err := k.Seal(purpose, content)
	if err != nil || e == nil {
		return content, err
	}
	b, err := json.MarshalIndent(sealedFile{fileVersion, e}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encoding an envelope: %w", err)
	}
	return append(b, '\n'), nil
}

// EnvelopeOf returns the envelope in a result of SealFile, or nil if the file has none.
func EnvelopeOf(file []byte) *Envelope {
	var f sealedFile
	if json.Unmarshal(file, &f) != nil || f.Format != fileVersion {
		return nil
	}
	return f.Envelope
}
