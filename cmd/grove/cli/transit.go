package cli

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newTransit(env *process.Env) *cobra.Command {
	return group("transit", "Encrypt and decrypt with the keys of a transit engine, and import keys",
		newTransitEncrypt(env), newTransitDecrypt(env), newTransitRewrap(env),
		newTransitImport(env), newTransitImportVersion(env))
}

const (
	// maxDirectBytes is the largest input that is sent to the server. A larger one gets an envelope.
	maxDirectBytes = 512 << 10
	// maxTransitBytes bounds an input, which is held in memory.
	maxTransitBytes = 256 << 20
	// envelopePrefix starts a large ciphertext, whose random key the server has encrypted:
	//
	//	grove:envelope:vault:vN:BASE64(the encrypted key):BASE64(nonce | AES-256-GCM | tag)
	envelopePrefix = "grove:envelope:"
)

// transitKey holds the flags that select a key and bind a ciphertext.
type transitKey struct{ mount, context, associated string }

func (k *transitKey) register(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&k.mount, "mount", "transit", "path of the transit engine")
	c.Flags().StringVar(&k.context, "context", "", "context of a derived key, as text")
	c.Flags().StringVar(&k.associated, "associated-data", "", "text that the ciphertext is bound to")
	return c
}

// checkTransitKey fails unless a key can have this mount and name. It asks the server for the type of
// the mount, because a KV mount would accept any request, and store its plaintext.
func (s *session) checkTransitKey(mountPath, name string) error {
	if name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
		return fmt.Errorf(`%q is not the name of a key: want a name without "/", such as orders`, name)
	}
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet, "sys/internal/ui/mounts/"+mountPath, nil, nil)
	if err != nil {
		return fmt.Errorf("looking up the mount %s/: %w", mountPath, err)
	}
	var mount struct{ Path, Type string }
	if err := a.DecodeData(&mount); err != nil {
		return err
	}
	if mount.Type != "transit" || mount.Path != mountPath+"/" {
		return fmt.Errorf("%s/ is not the path of a transit engine: it belongs to the mount %q of the type %q",
			mountPath, mount.Path, mount.Type)
	}
	return nil
}

// transitOperation is a route that turns one field into another.
type transitOperation struct{ route, action, input, output string }

var (
	transitEncrypt = transitOperation{"encrypt", "encrypting", "plaintext", "ciphertext"}
	transitDecrypt = transitOperation{"decrypt", "decrypting", "ciphertext", "plaintext"}
	transitRewrap  = transitOperation{"rewrap", "rewrapping", "ciphertext", "ciphertext"}
)

// send returns the result of an operation with the named key.
func (k *transitKey) send(s *session, op transitOperation, name, value string) (string, error) {
	mount := trimPath(k.mount)
	if err := s.checkTransitKey(mount, name); err != nil {
		return "", err
	}
	body := map[string]any{op.input: value}
	if k.context != "" {
		body["context"] = []byte(k.context)
	}
	if k.associated != "" {
		body["associated_data"] = []byte(k.associated)
	}
	a, err := s.put(op.action+" with the key "+name, mount+"/"+op.route+"/"+name, body)
	if err != nil {
		return "", err
	}
	result, ok := a.Data()[op.output].(string)
	if !ok || result == "" && op != transitDecrypt {
		return "", fmt.Errorf("error %s with the key %s: the response has no %s", op.action, name, op.output)
	}
	return result, nil
}

// ciphertext is a ciphertext of the server, alone or as the key of an envelope.
type ciphertext struct {
	inner  string
	sealed []byte // nil without an envelope
}

func (s *session) readCiphertext(args []string) (ciphertext, error) {
	input, err := s.transitInput(args, 2*maxTransitBytes)
	if err != nil {
		return ciphertext{}, err
	}
	text, isEnvelope := strings.CutPrefix(string(bytes.TrimSpace(input)), envelopePrefix)
	if !isEnvelope {
		return ciphertext{inner: text}, nil
	}
	s.client.WrapTTL = "" // a wrapped answer would lack the data
	inner, encoded, found := strings.CutLast(text, ":")
	sealed, err := base64.StdEncoding.DecodeString(encoded)
	if !found || err != nil || len(sealed) <= maxDirectBytes {
		return ciphertext{}, errors.New("the ciphertext is damaged or incomplete")
	}
	return ciphertext{inner, sealed}, nil
}

func (s *session) printCiphertext(c ciphertext) error {
	text := c.inner
	if c.sealed != nil {
		text = envelopePrefix + text + ":" + base64.StdEncoding.EncodeToString(c.sealed)
	}
	return s.printTransitResult("ciphertext", text, []byte(text+"\n"))
}

func newTransitEncrypt(env *process.Env) *cobra.Command {
	k := new(transitKey)
	c := clientCommand(env, "encrypt KEY [TEXT | @FILE | -]", "Encrypt a text or a file",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			plain, err := s.transitInput(args[1:], maxTransitBytes)
			if err != nil {
				return err
			}
			s.client.WrapTTL = "" // the caller may delete the input, and a wrapped answer expires
			var sealed []byte
			if len(plain) > maxDirectBytes {
				if plain, sealed, err = sealEnvelope(plain); err != nil {
					return err
				}
			}
			inner, err := k.send(s, transitEncrypt, args[0], base64.StdEncoding.EncodeToString(plain))
			if err != nil {
				return err
			}
			return s.printCiphertext(ciphertext{inner, sealed})
		})
	c.Long = "Encrypt a text, a file or standard input with a transit key, and print the ciphertext as one line. " +
		"Input of more than 512 KiB is encrypted here, with a random key that the server encrypts; " +
		"only grove transit decrypt and rewrap read such a ciphertext. The limit is 256 MiB. " +
		"The result is never wrapped."
	c.Example = "  grove transit encrypt orders @invoice.pdf"
	return k.register(c)
}

func newTransitDecrypt(env *process.Env) *cobra.Command {
	k := new(transitKey)
	c := clientCommand(env, "decrypt KEY [CIPHERTEXT | @FILE | -]", "Decrypt a text or a file",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			in, err := s.readCiphertext(args[1:])
			if err != nil {
				return err
			}
			encoded, err := k.send(s, transitDecrypt, args[0], in.inner)
			if err != nil {
				return err
			}
			plain, err := base64.StdEncoding.DecodeString(encoded)
			if err == nil && in.sealed != nil {
				plain, err = openEnvelope(plain, in.sealed)
			}
			if err != nil {
				return fmt.Errorf("the ciphertext is damaged or incomplete: %w", err)
			}
			return s.printTransitResult("plaintext", base64.StdEncoding.EncodeToString(plain), plain)
		})
	c.Long = "Decrypt a ciphertext from an argument, a file or standard input, and print exactly the bytes that were " +
		"encrypted. With -format=json or -field, the plaintext is base64. With -wrap-ttl, it prints a wrapping " +
		"token for a plaintext of up to 512 KiB."
	c.Example = "  grove transit decrypt orders @invoice.pdf.enc"
	return k.register(c)
}

func newTransitRewrap(env *process.Env) *cobra.Command {
	k := new(transitKey)
	c := clientCommand(env, "rewrap KEY [CIPHERTEXT | @FILE | -]", "Move a ciphertext to the latest version of its key",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			text, err := s.readCiphertext(args[1:])
			if err != nil {
				return err
			}
			s.client.WrapTTL = "" // the result replaces the input, and a wrapped answer expires
			if text.inner, err = k.send(s, transitRewrap, args[0], text.inner); err != nil {
				return err
			}
			return s.printCiphertext(text)
		})
	c.Long = "Print a ciphertext again, encrypted with the latest version of its key. The command never sees the " +
		"plaintext. For a large file, only its random key is encrypted again. " +
		"Redirect the output to a new file, because the shell would empty the input before the command reads it."
	c.Example = "  grove transit rewrap orders @invoice.pdf.enc"
	return k.register(c)
}

// printTransitResult prints plain, or the field of the API if the user has asked for a format.
func (s *session) printTransitResult(field, value string, plain []byte) error {
	switch {
	case s.print.Field == field:
		return s.print.FieldValue(value)
	case s.print.Field != "":
		return fmt.Errorf("the result has only the field %s", field)
	case !s.print.IsTable():
		return s.print.Encode(map[string]any{field: value})
	}
	_, err := s.env.Stdout.Write(plain)
	return err
}

// transitInput returns the exact bytes of an argument, of @FILE, or of standard input.
func (s *session) transitInput(args []string, limit int64) ([]byte, error) {
	in := s.env.Stdin
	switch {
	case len(args) == 0 || args[0] == "-":
	case strings.HasPrefix(args[0], "@"):
		f, err := os.Open(args[0][1:])
		if err != nil {
			return nil, fmt.Errorf(`@… names a file: %w. If the text itself begins with @, write \@…`, withoutPath(err))
		}
		defer f.Close()
		in = f
	case strings.HasPrefix(args[0], `\@`):
		return []byte(args[0][1:]), nil
	default:
		return []byte(args[0]), nil
	}
	b, err := io.ReadAll(io.LimitReader(in, limit+1))
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("the input has more than %d MiB: encrypt it with a data key", limit>>20)
	}
	return b, err
}

const envelopeKeySize = 32

func envelopeCipher(key []byte) (cipher.AEAD, error) {
	if len(key) != envelopeKeySize {
		return nil, errors.New("the envelope has no key")
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func sealEnvelope(plain []byte) (key, sealed []byte, err error) {
	key = make([]byte, envelopeKeySize)
	rand.Read(key)
	aead, err := envelopeCipher(key)
	if err != nil {
		return nil, nil, err
	}
	return key, aead.Seal(nil, nil, plain, nil), nil
}

func openEnvelope(key, sealed []byte) ([]byte, error) {
	aead, err := envelopeCipher(key)
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, nil, sealed, nil)
}
