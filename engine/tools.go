package engine

import (
	"cmp"
	"context"
	"crypto"
	_ "crypto/sha1" // for crypto.Hash.New, as are the next three
	_ "crypto/sha256"
	_ "crypto/sha3"
	_ "crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The fields of Hash and Random.
var (
	HashFields   = Fields{"input": Text, "algorithm": Text, "format": Text}
	RandomFields = Fields{"bytes": Integer, "format": Text, "source": Text}
)

var hashes = map[string]crypto.Hash{
	"sha1": crypto.SHA1, "sha2-224": crypto.SHA224, "sha2-256": crypto.SHA256, "sha2-384": crypto.SHA384,
	"sha2-512": crypto.SHA512, "sha3-224": crypto.SHA3_224, "sha3-256": crypto.SHA3_256, "sha3-384": crypto.SHA3_384,
	"sha3-512": crypto.SHA3_512,
}

// ParseHash returns the hash function with a name such as "sha2-256", which is also that of "".
func ParseHash(name string) (crypto.Hash, error) {
	h, ok := hashes[cmp.Or(name, "sha2-256")]
	if !ok {
		return 0, Invalid("unsupported algorithm %.64q; allowed: %s", name,
			strings.Join(slices.Sorted(maps.Keys(hashes)), ", "))
	}
	return h, nil
}

// Base64 decodes a Text field. Its error does not quote the value, which may be secret.
func (v Values) Base64(name string) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(v.Text(name))
	if err != nil {
		return nil, Invalid("%s must be base64 with padding: %v", name, err)
	}
	return b, nil
}

// Hash is the Handler that hashes an input. It needs no mount.
func Hash(_ context.Context, rq *Request) (*Response, error) {
	if !rq.Has("input") {
		return nil, Invalid("missing input: send the data in base64")
	}
	input, err := rq.Base64("input")
	if err != nil {
		return nil, err
	}
	algorithm, err := ParseHash(rq.Text("algorithm"))
	if err != nil {
		return nil, err
	}
	h := algorithm.New()
	h.Write(input)
	return formatBytes("sum", h.Sum(nil), cmp.Or(rq.Text("format"), "hex"))
}

const (
	defaultRandomBytes = 32
	maxRandomBytes     = 128 << 10
)

// Random is the Handler that returns random bytes. It needs no mount. As in Vault, a source that is a
// number counts as the number of bytes.
func Random(_ context.Context, rq *Request) (*Response, error) {
	n, source := int64(defaultRandomBytes), rq.Text("source")
	switch sent := rq.Values["bytes"].(type) {
	case int64:
		n = sent
	case string: // from the path
		n, _ = strconv.ParseInt(sent, 10, 64)
	}
	if number, err := strconv.ParseInt(source, 10, 64); err == nil {
		n, source = number, ""
	}
	switch {
	case !slices.Contains([]string{"", "platform", "seal", "all"}, source):
		return nil, Invalid("unsupported entropy source %.64q; allowed: platform, seal, all", source)
	case n < 1 || n > maxRandomBytes:
		return nil, Invalid("bytes must be a number from 1 to %d", maxRandomBytes)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(rq.Rand, b); err != nil {
		return nil, err
	}
	rs, err := formatBytes("random_bytes", b, cmp.Or(rq.Text("format"), "base64"))
	if err == nil && source == "seal" {
		rs.Warnings = []string{"the seal supplies no entropy: the bytes come from the operating system"}
	}
	return rs, err
}

func formatBytes(name string, b []byte, format string) (*Response, error) {
	switch format {
	case "hex":
		return &Response{Data: map[string]any{name: hex.EncodeToString(b)}}, nil
	case "base64":
		return &Response{Data: map[string]any{name: base64.StdEncoding.EncodeToString(b)}}, nil
	}
	return nil, Invalid("unsupported encoding format %.64q; allowed: hex, base64", format)
}
