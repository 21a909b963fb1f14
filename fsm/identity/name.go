package identity

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// fold returns name with its ASCII letters in lower case. The case of other letters depends on the
// release of Go, and could differ between replicas.
func fold(name string) string {
	isUpper := func(r rune) bool { return 'A' <= r && r <= 'Z' }
	if !strings.ContainsFunc(name, isUpper) {
		return name
	}
	b := []byte(name)
	for i, c := range b {
		if isUpper(rune(c)) {
			b[i] = c - 'A' + 'a'
		}
	}
	return string(b)
}

// AnyCaseSuffix ends the accessor of a login method that ignores the case of aliases, whatever its
// type is. All login methods of Vault do that.
const AnyCaseSuffix = "_anycase"

// aliasKey returns the spelling by which aliases of entities are compared. The case of a name
// matters unless the login method ignores it: the JWT subjects "Bob" and "bob" are two users. An
// accessor contains the type of its mount.
func aliasKey(mount, name string) string {
	if strings.HasSuffix(mount, AnyCaseSuffix) {
		return fold(name)
	}
	for _, prefix := range [...]string{"auth_userpass_", "auth_ldap_", "auth_github_", "auth_token_"} {
		if strings.HasPrefix(mount, prefix) {
			return fold(name)
		}
	}
	return name
}

// Account is the digest of a user's name at a login method. Incidents store it, so its computation never changes.
type Account uint64

// AccountAt returns the Account of a name at the method with that accessor. place is its accessor or its path.
func AccountAt(place, accessor, name string) Account {
	sum := sha256.Sum256([]byte(place + "\x00" + aliasKey(accessor, name)))
	return Account(binary.BigEndian.Uint64(sum[:]))
}

// SameName reports whether two names of entities or of groups are the same one.
func SameName(a, b string) bool { return fold(a) == fold(b) }

func checkName(name string) error {
	if name == "" || len(name) > MaxName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return refusal.New(refusal.IdentityName, MaxName)
	}
	return nil
}

// checkKey is checkName for the name of an entity or a group.
func checkKey(key string) error { return checkName(namespace.NameOf(key)) }

func (b Bounds) checkPolicies(names []string) error {
	if len(names) > b.Policies {
		return refusal.New(refusal.TooManyIdentityPolicies, b.Policies)
	}
	for _, name := range names {
		if name == "root" {
			return refusal.New(refusal.IdentityWithRoot)
		}
	}
	return nil
}

// ValidPair reports whether a key and a value are within the bounds of metadata.
func ValidPair(key, value string) bool {
	return key != "" && len(key) <= MaxMetadataKey && len(value) <= MaxMetadataValue
}

// ValidMetadata reports whether the pairs are within the bounds of metadata.
func ValidMetadata(pairs map[string]string) bool {
	valid := len(pairs) <= MaxMetadataPairs
	for key, value := range pairs { // order: all must be valid
		valid = valid && ValidPair(key, value)
	}
	return valid
}

func checkMetadata(pairs map[string]string) error {
	if !ValidMetadata(pairs) {
		return refusal.New(refusal.IdentityMetadata, MaxMetadataPairs, MaxMetadataKey, MaxMetadataValue)
	}
	return nil
}

// checkIfSet validates an optional field of a change.
func checkIfSet[T any](field *T, check func(T) error) error {
	if field == nil {
		return nil
	}
	return check(*field)
}

// generatedName returns prefix with the start of id, and with more of it if that name is taken.
func generatedName(prefix string, id ID, taken func(name string) bool) string {
	text := id.String()
	name := prefix + text[:8]
	if taken(name) {
		for name = prefix + text; taken(name); {
			name += "_"
		}
	}
	return name
}
