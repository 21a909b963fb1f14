package pgpkey

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
)

// MaxSize is the largest size of a key in any encoding.
const MaxSize = 256 << 10

const (
	exportHint  = "export it with `gpg --export NAME`"
	minimalHint = "export it with `gpg --export --export-options export-minimal NAME`"
)

var (
	errNoKey       = errors.New("it is not an OpenPGP public key in binary, armored or base64 form: " + exportHint)
	errPrivateKey  = errors.New("it is a private key, but only the public key is needed: " + exportHint)
	errSeveralKeys = errors.New("it holds several keys: export each one by its fingerprint")
)

// CheckName refuses the name of a Keybase user, which Vault's command line takes in place of a key.
func CheckName(name []byte) error {
	if bytes.HasPrefix(name, []byte("keybase:")) {
		return errors.New("keys are not fetched from Keybase: save https://keybase.io/USER/pgp_keys.asc or the " +
			"output of `keybase pgp export` in a file, compare its fingerprint with the owner's, and give that file")
	}
	return nil
}

// Decode returns the packets of a key that is binary or armored, or either of them in base64.
func Decode(data []byte) ([]byte, error) {
	if len(data) > MaxSize {
		return nil, fmt.Errorf("it is larger than %d KiB: %s", MaxSize>>10, minimalHint)
	} else if err := CheckName(data); err != nil {
		return nil, err
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	if decoded, err := base64.StdEncoding.AppendDecode(nil, bytes.Join(bytes.Fields(data), nil)); err == nil {
		data = bytes.TrimPrefix(decoded, []byte("\ufeff"))
	}
	if len(data) > 0 && data[0]&0x80 != 0 { // every packet starts with this bit
		return data, nil
	}
	return removeArmor(data)
}

func removeArmor(text []byte) ([]byte, error) {
	switch {
	case bytes.Contains(text, []byte("-----BEGIN "+openpgp.PrivateKeyType)):
		return nil, errPrivateKey
	case bytes.Count(text, []byte("-----BEGIN "+openpgp.PublicKeyType)) > 1:
		return nil, errSeveralKeys
	}
	block, err := armor.Decode(bytes.NewReader(text))
	if err != nil || block.Type != openpgp.PublicKeyType {
		return nil, errNoKey
	}
	packets, err := io.ReadAll(block.Body)
	if err != nil {
		return nil, errDamaged(err)
	}
	return packets, nil
}

func errDamaged(cause error) error { return fmt.Errorf("it is damaged (%w): %s", cause, exportHint) }
