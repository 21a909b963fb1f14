package gatewayapi

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
)

// Bounds of the X-Grove-* headers of one response, in encoded bytes.
const (
	// maxValueBytes is for all values together but the lists. A token's holder chooses some of
	// them, so they fit nginx's default buffer of 4 KiB.
	maxValueBytes = 3 << 10
	// maxListBytes is for the policies, and for the groups. It is below the 8 KiB that most servers
	// accept in one header.
	maxListBytes = 7 << 10
)

// digestPrefix starts the replacement of a value that is too long. A shortened or empty value could
// be the identity of somebody else.
const digestPrefix = "!sha256:"

const digestLength = len(digestPrefix) + 2*sha256.Size

var encodedDigestPrefix = percentEncode(digestPrefix)

func digest(encoded string) string {
	sum := sha256.Sum256([]byte(encoded))
	return digestPrefix + hex.EncodeToString(sum[:])
}

// boundHeaders replaces values in h by their digests, the longest first, until the bounds hold or
// no value is longer than a digest. It also replaces a value that would look like a digest after
// decoding, so that different values always stay different.
func boundHeaders(h http.Header, headers []responseHeader) {
	total := 0
	for _, header := range headers {
		value := &h[header.name][0]
		if strings.HasPrefix(*value, encodedDigestPrefix) || header.isList() && len(*value) > maxListBytes {
			*value = digest(*value)
		}
		if !header.isList() {
			total += len(*value)
		}
	}
	for total > maxValueBytes {
		longest := new(string)
		for _, header := range headers {
			if value := &h[header.name][0]; !header.isList() && len(*value) > len(*longest) {
				longest = value
			}
		}
		if len(*longest) <= digestLength {
			return
		}
		total -= len(*longest) - digestLength
		*longest = digest(*longest)
	}
}
