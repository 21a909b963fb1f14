package transit

import (
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// textPrefix starts every ciphertext, signature and HMAC: vault:vNUMBER:BASE64.
const textPrefix = "vault:v"

// maxText is the length of the longest text that a request can have.
const maxText = 1 << 20

func formatVersioned(n int, body []byte, enc *base64.Encoding) string {
	return textPrefix + strconv.Itoa(n) + ":" + enc.EncodeToString(body)
}

// parseVersioned returns the version and the body of the named field of an item.
func parseVersioned(item engine.Values, name string, enc *base64.Encoding) (int, []byte, error) {
	if item.Text(name) == "" {
		return 0, nil, engine.Invalid("missing %s", name)
	}
	rest, ok := strings.CutPrefix(item.Text(name), textPrefix)
	if !ok {
		return 0, nil, engine.Invalid("invalid %s: no prefix such as vault:v1:", name)
	}
	number, text, ok := strings.Cut(rest, ":")
	n, err := strconv.ParseUint(number, 10, 31)
	if !ok || err != nil {
		return 0, nil, engine.Invalid("invalid %s: version number could not be decoded", name)
	}
	body, err := enc.DecodeString(text)
	if err != nil {
		return 0, nil, engine.Invalid("invalid %s: could not decode base64", name)
	}
	return max(1, int(n)), body, nil // the first releases of Vault counted from 0
}
