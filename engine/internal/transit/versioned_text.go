package transit

import (
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// template is the start of a ciphertext, signature or HMAC, which its body follows in base64.
type template string

const (
	versionVariable          = "{{version}}"
	defaultTemplate template = "vault:v" + versionVariable + ":"
	maxTemplate              = 256 // bytes
)

// maxText is the length of the texts that a request can have, with room for the rest of its body.
const maxText = 32<<20 - 1<<10

func (t template) split() (prefix, separator string) {
	prefix, separator, _ = strings.Cut(string(t), versionVariable)
	return prefix, separator
}

// check refuses a template whose texts could not be parsed again.
func (t template) check() error {
	_, separator := t.split()
	if len(t) > maxTemplate || separator == "" || strings.ContainsAny(separator[:1], "0123456789") {
		return engine.Invalid("version_template needs %s and then a separator, in at most %d bytes",
			versionVariable, maxTemplate)
	}
	return nil
}

func (t template) format(n int, body []byte, enc *base64.Encoding) string {
	prefix, separator := t.split()
	return prefix + strconv.Itoa(n) + separator + enc.EncodeToString(body)
}

// parse returns the version and the body of the named field of an item.
func (t template) parse(item engine.Values, name string, enc *base64.Encoding) (int, []byte, error) {
	if item.Text(name) == "" {
		return 0, nil, engine.Invalid("missing %s", name)
	}
	prefix, separator := t.split()
	rest, ok := strings.CutPrefix(strings.TrimPrefix(item.Text(name), "\uFEFF"), prefix)
	if !ok {
		return 0, nil, engine.Invalid("invalid %s: no prefix such as %s1%s", name, prefix, separator)
	}
	number, text, ok := strings.Cut(rest, separator)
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
