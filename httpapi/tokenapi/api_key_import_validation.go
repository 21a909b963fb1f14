package tokenapi

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// This file validates one key of an import. No error quotes a value: in a file with shifted columns,
// any of them may be a key.

// Bounds of one imported key.
const (
	minImportedKey = request.MinKeyLength // bytes
	// minKeyAlphabet is the number of different characters that sets a key apart from a placeholder.
	minKeyAlphabet = 5
)

var (
	errRepeatedKey = errors.New("the request has this key twice")
	errKeyFields   = errors.New("want an object with the texts key or sha256, name, owner and expires, " +
		"and with meta, an object of texts")
)

func (im *keyImport) readKey(item any) (key fsm.ImportedKey, err error) {
	in, ok := decodeImportKey(item)
	switch {
	case !ok:
		return key, errKeyFields
	case len(in.Name) > request.MaxNameBytes:
		return key, fmt.Errorf("the name has more than %d bytes", request.MaxNameBytes)
	case pairsSize(in.Meta) > request.MaxMetaBytes:
		return key, fmt.Errorf("the metadata has more than %d bytes", request.MaxMetaBytes)
	}
	if in.Key != "" { // lists and audit records show the name
		in.Name = strings.ReplaceAll(in.Name, in.Key, "key")
	}
	key.DisplayName, key.FullName, key.Meta = displayNameOf(in.Name), fullNameOf(im.rq, in.Name), in.Meta
	if key.Hash, err = im.hashOf(&in); err != nil {
		return key, err
	}
	if key.Expires, err = im.expiryOf(in.Expires); err != nil {
		return key, err
	}
	if key.Entity, err = im.entityOf(in.Owner); err != nil {
		return key, err
	}
	if err := im.authorizeKey(&in, &key); err != nil {
		return key, err
	}
	key.Customer, err = im.customerOfKey(key.Meta)
	return key, err
}

func decodeImportKey(item any) (in wire.ImportKey, ok bool) {
	object, ok := item.(map[string]any)
	for name, value := range object {
		text, valid := value.(string)
		switch name {
		case "key":
			in.Key = text
		case "sha256":
			in.SHA256 = text
		case "name":
			in.Name = text
		case "owner":
			in.Owner = text
		case "expires":
			in.Expires = text
		case "meta":
			in.Meta, valid = decodePairs(value)
		default:
			return in, false
		}
		ok = ok && (valid || value == nil)
	}
	return in, ok
}

func decodePairs(value any) (pairs map[string]string, ok bool) {
	object, ok := value.(map[string]any)
	if len(object) > 0 {
		pairs = make(map[string]string, len(object))
	}
	for name, v := range object {
		text, isText := v.(string)
		pairs[name], ok = text, ok && isText
	}
	return pairs, ok
}

// pairsSize counts one byte for the structure of each pair, so that empty ones are not free.
func pairsSize(pairs map[string]string) (size int) {
	for name, value := range pairs {
		size += len(name) + len(value) + 1
	}
	return size
}

var emptyDigest = sha256.Sum256(nil)

func (im *keyImport) hashOf(in *wire.ImportKey) (h token.Hash, err error) {
	digest, valid := wire.ParseSHA256(in.SHA256)
	switch {
	case in.Key == "" && in.SHA256 == "":
		return h, errors.New("there is neither a key nor its SHA-256")
	case in.SHA256 != "" && !valid:
		return h, fmt.Errorf("the hash has %d characters and is no SHA-256 in hex or base64; "+
			"other and salted hashes cannot be imported", len(in.SHA256))
	case digest == emptyDigest:
		return h, errors.New("the hash is that of an empty text")
	case in.Key == "":
		return im.rq.KeyResolver().ImportedHash(digest), nil
	}
	if err := checkImportedValue(in.Key); err != nil {
		return h, err
	}
	computed := sha256.Sum256([]byte(in.Key))
	if valid && computed != digest {
		return h, errors.New("the hash is not the SHA-256 of the key: send only one of them")
	}
	// Grove forgets its own keys when they end, so only the checksum shows that it has issued an
	// ended key.
	_, intact := token.ID(in.Key).KeyPrefix()
	switch issued := im.rq.KeyResolver().IsIssued(token.ID(in.Key)); {
	case issued:
		return h, errors.New("a token that was not imported has this value")
	case intact:
		return h, errors.New("the key has the checksum of a key that Grove has issued, " +
			"and may have been revoked or replaced: issue a new one")
	}
	return im.rq.KeyResolver().ImportedHash(computed), nil
}

// passwordHash matches the start of a salted hash in the formats of crypt, Django and Werkzeug. If
// such a hash were imported as a key, everyone who has seen the old database could use it.
var passwordHash = lazyregexp.New(`^(\$(2[abxy]?|[156y]|argon2(i|d|id)|scrypt|pbkdf2[\w-]*)\$|(pbkdf2_\w+|bcrypt\w*|argon2|scrypt)\$|(pbkdf2|scrypt):)`)

func checkImportedValue(key string) error {
	var seen [128]bool
	alphabet := 0
	for _, c := range []byte(key) {
		if c <= ' ' || c > '~' {
			return errors.New("the key has a space or a character outside of ASCII, " +
				"so clients could not send it in a header")
		}
		if !seen[c] {
			seen[c], alphabet = true, alphabet+1
		}
	}
	switch {
	case len(key) < minImportedKey || len(key) > request.MaxNameBytes:
		return fmt.Errorf("the key has %d characters: want %d to %d", len(key), minImportedKey, request.MaxNameBytes)
	case alphabet < minKeyAlphabet, key[0] == '#', strings.Contains(key, "***"), strings.Contains(key, "..."):
		return errors.New("the key looks like a placeholder, a comment or a masked key")
	case wire.IsMangledNumber(key):
		return errors.New("the key looks like a number that a spreadsheet has rounded: export it again, " +
			"with the column formatted as text")
	case passwordHash.MatchString(key):
		return errors.New("the key looks like a salted hash, such as bcrypt, which cannot be imported: " +
			"export the keys or their SHA-256")
	case !request.MayBeImported(token.ID(key)):
		return errors.New("the prefixes hvs. and hvb. are reserved: " +
			"`grove migrate adopt` takes over the tokens of Vault and OpenBao")
	}
	return nil
}

func (im *keyImport) expiryOf(text string) (token.Instant, error) {
	if text == "" {
		return 0, nil
	}
	now, calendar := im.rq.State.Now, im.rq.Clock().Calendar()
	switch at, err := time.Parse(time.RFC3339, text); {
	case err != nil:
		return 0, errors.New("the expiry is not a time in the format of RFC 3339")
	case !at.After(calendar.Time(now)):
		return now, nil // an Instant cannot hold every past time
	case at.After(calendar.Time(now.Add(im.longest))):
		return 0, fmt.Errorf("the key expires after %s, the longest lifetime of the role: raise the role's key_max_ttl",
			calendar.Time(now.Add(im.longest)).Format(time.DateOnly))
	default:
		return calendar.Instant(at), nil
	}
}

// entityOf returns the ID of the entity that owns a key. The key gets the policies of that entity, so
// the role must allow the entity's alias at the token store. While fsm.SwitchAPIKeys is off, allowing
// the entity's name is enough.
func (im *keyImport) entityOf(owner string) (string, error) {
	if owner == "" {
		return "", nil
	}
	var e identity.Entity
	var found bool
	im.rq.Scope().View(func(v fsm.ScopeView) { e, found = v.Identities().Find(owner) })
	switch {
	case !found:
		return "", errors.New("the owner is not the name or ID of an entity: create the entity, " +
			"or import the column as metadata")
	case e.Disabled:
		return "", errors.New("the owner is disabled")
	}
	alias := tokenAliasOf(im.rq, e.ID.String())
	if err := im.matching.Spend("allowed_entity_aliases", im.aliasGlobs, []string{alias, e.Name}); err != nil {
		return "", err
	}
	switch allowed := im.template.role.AllowedEntityAliases; {
	case im.template.role.allowsAlias(alias):
	case im.strict:
		return "", errors.New("the owner has no alias at auth/token that matches the role's allowed_entity_aliases")
	case !matchesAny(strings.ToLower(e.Name), allowed, allowed):
		return "", errors.New("the name of the owner does not match the role's allowed_entity_aliases")
	}
	return e.ID.String(), nil
}
