package wire

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// ImportKey is one key in the request of an import. It has Key or SHA256.
type ImportKey struct {
	Key     string            `json:"key,omitempty"`
	SHA256  string            `json:"sha256,omitempty"` // see ParseSHA256
	Name    string            `json:"name,omitempty"`
	Owner   string            `json:"owner,omitempty"`   // the name or ID of an entity
	Expires string            `json:"expires,omitempty"` // RFC 3339
	Meta    map[string]string `json:"meta,omitempty"`
}

// ImportStatus is what an import has done with one key.
type ImportStatus string

// The statuses of keys. Only ImportNew changes the state.
const (
	ImportNew      ImportStatus = "new"
	ImportExisting ImportStatus = "existing"
	ImportEnded    ImportStatus = "ended"   // it was imported before, and has ended since
	ImportExpired  ImportStatus = "expired" // its expiry is in the past
	ImportInvalid  ImportStatus = "invalid"
	ImportDeferred ImportStatus = "deferred" // a limit has ended the request before it: send it again
)

// ImportResult describes one key in the response of an import.
type ImportResult struct {
	Status   ImportStatus   `json:"status"`
	Accessor token.Accessor `json:"accessor,omitempty"`
	Error    string         `json:"error,omitempty"` // for ImportInvalid
}

// Import is the data of the response of an import.
type Import struct {
	DryRun   bool           `json:"dry_run"`
	Policies []string       `json:"policies"`
	Results  []ImportResult `json:"results"` // in the order of the keys
	// DefaultExpiry is the end of the new keys that have no expiry of their own.
	DefaultExpiry time.Time `json:"default_expire_time"`
}

// ParseSHA256 parses a digest as databases and programs print it: in hex, perhaps after "sha256:",
// "0x" or "\x", or in either alphabet of base64.
func ParseSHA256(text string) (digest [sha256.Size]byte, ok bool) {
	for _, prefix := range []string{"sha256:", "SHA256:", "0x", `\x`} {
		if rest, found := strings.CutPrefix(text, prefix); found && (len(prefix) > 2 || len(rest) == 2*sha256.Size) {
			text = rest
		}
	}
	var b []byte
	var err error
	switch unpadded := strings.TrimSuffix(text, "="); {
	case len(text) == 2*sha256.Size:
		b, err = hex.DecodeString(text)
	case strings.ContainsAny(text, "-_"):
		b, err = base64.RawURLEncoding.Strict().DecodeString(unpadded)
	default:
		b, err = base64.RawStdEncoding.Strict().DecodeString(unpadded)
	}
	if err != nil || len(b) != sha256.Size {
		return digest, false
	}
	return [sha256.Size]byte(b), true
}
