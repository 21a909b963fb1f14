package adoption

import (
	"encoding/base64"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/tokengrove/grove/fsm/token"
)

// A long ID of Vault or OpenBao is a prefix and a signed message in base64, which contains the ID
// under which the token is stored.
const (
	prefixLength = len("hvs.")
	payloadField = 3 // of the signed message
	innerIDField = 1 // of its payload
)

// InnerID returns the ID that a long ID of the old server contains, or else id. The old server accepts
// the inner ID, and every message that contains it, as the same token.
func InnerID(id token.ID) token.ID {
	if len(id) <= prefixLength || !hasServicePrefix(string(id)) {
		return id
	}
	// OpenBao skips four characters also after its shorter prefix.
	message, err := base64.RawURLEncoding.DecodeString(string(id[prefixLength:]))
	if inner := string(lastField(lastField(message, payloadField), innerIDField)); err == nil &&
		hasServicePrefix(inner) {
		return token.ID(inner)
	}
	return id
}

func hasServicePrefix(id string) bool {
	return strings.HasPrefix(id, "hvs.") || strings.HasPrefix(id, "s.")
}

// lastField returns the last value of a field with bytes, or nil if the message is not valid.
func lastField(message []byte, field protowire.Number) (value []byte) {
	for len(message) > 0 {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil
		}
		if number == field && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ = protowire.ConsumeBytes(message[tag:])
		}
		message = message[length:]
	}
	return value
}
