package cli

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	kwp "github.com/tink-crypto/tink-go/v2/kwp/subtle"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/lazyregexp"
	"github.com/tokengrove/grove/internal/pemfile"
)

const keyMaterialHelp = "PATH has the form MOUNT/keys/NAME. MATERIAL, or the content of @FILE or of standard input " +
	"for -, is a symmetric key in base64, or a private key in PKCS #8 as PEM or base64. " +
	"The command encrypts it with the wrapping key of the mount before it sends it."

func newTransitImport(env *process.Env) *cobra.Command {
	c := transitImportCommand(env, "import", "import", "Import an existing key into a transit engine")
	c.Long = "Create a transit key from existing material. " + keyMaterialHelp +
		" KEY=VALUE are settings such as type=rsa-2048."
	c.Example = "  grove transit import transit/keys/partner @partner.pem type=rsa-2048"
	return c
}

func newTransitImportVersion(env *process.Env) *cobra.Command {
	c := transitImportCommand(env, "import-version", "import_version", "Add a version to an imported transit key")
	c.Long = "Add a version to a transit key that was imported. " + keyMaterialHelp
	c.Example = "  grove transit import-version transit/keys/partner @partner-2.pem"
	return c
}

func transitImportCommand(env *process.Env, name, route, short string) *cobra.Command {
	return clientCommand(env, name+" PATH MATERIAL [KEY=VALUE…]", short,
		cobra.MinimumNArgs(2), func(s *session, args []string) error {
			path := trimPath(args[0])
			i := strings.LastIndex(path, "/keys/")
			if i < 0 {
				return errors.New("the path must have the form MOUNT/keys/NAME, such as transit/keys/partner")
			}
			material, err := s.readKeyMaterial(args[1])
			if err != nil {
				return err
			}
			body, err := s.parseFields(args[2:])
			if err != nil {
				return err
			}
			if err := s.checkTransitKey(path[:i], path[i+len("/keys/"):]); err != nil {
				return err
			}
			s.client.WrapTTL = "" // the command needs the wrapping key itself
			a, err := s.get("reading the wrapping key", path[:i]+"/wrapping_key")
			if err != nil {
				return err
			}
			delete(body, "hash_function") // the command uses the default
			if body["ciphertext"], err = wrapKeyMaterial(output.Text(a.Data()["public_key"]), material); err != nil {
				return fmt.Errorf("wrapping the key: %w", err)
			}
			if _, err := s.put("importing the key", path+"/"+route, body); err != nil {
				return err
			}
			return s.printLine("Success! Imported the key to: %s", path)
		})
}

// readKeyMaterial decodes a key from an argument. Its errors do not quote the argument.
func (s *session) readKeyMaterial(arg string) ([]byte, error) {
	text, err := s.expand(arg)
	if converted, isDER := textfile.AsPEM(err); isDER {
		text = converted
	} else if err != nil {
		return nil, fmt.Errorf("reading the key: %w", withoutPath(err))
	}
	return decodeKeyMaterial(text)
}

// hexKey matches 16 bytes or more. Most such texts are valid base64 too, but of another key.
var hexKey = lazyregexp.New(`^(?i)((0x|\\x)?[0-9a-f]{2}[:,]?){16,}$`)

func decodeKeyMaterial(text string) ([]byte, error) {
	if strings.Contains(text, "-----BEGIN") {
		blocks, err := pemfile.Decode(text)
		for _, b := range blocks {
			if b.Type == pemfile.PrivateKey {
				return b.Bytes, nil
			}
		}
		return nil, cmp.Or(err, errors.New("the PEM block is not an unencrypted PRIVATE KEY: convert it with openssl pkey"))
	}
	if text = strings.Join(strings.Fields(text), ""); hexKey.MatchString(text) {
		return nil, errors.New("the key is in hex, and must be in base64: convert it with xxd -r -p FILE | base64. " +
			`If your application uses the digits themselves as its key, use tr -d '\r\n' <FILE | base64`)
	}
	material, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("the key is neither base64 nor PEM")
	}
	return material, nil
}

// wrapKeyMaterial returns a one-time AES key under RSA-OAEP, followed by the material under that key.
func wrapKeyMaterial(publicPEM string, material []byte) ([]byte, error) {
	block, _ := pem.Decode([]byte(publicPEM))
	if block == nil {
		return nil, errors.New("the wrapping key is not PEM")
	}
	parsed, _ := x509.ParsePKIXPublicKey(block.Bytes)
	public, ok := parsed.(*rsa.PublicKey)
	if !ok {
		return nil, errors.New("the wrapping key is no RSA key")
	}
	oneTimeKey := make([]byte, 32)
	rand.Read(oneTimeKey)
	head, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public, oneTimeKey, nil)
	if err != nil {
		return nil, err
	}
	cipher, err := kwp.NewKWP(oneTimeKey)
	if err != nil {
		return nil, err
	}
	body, err := cipher.Wrap(material)
	return append(head, body...), err
}
