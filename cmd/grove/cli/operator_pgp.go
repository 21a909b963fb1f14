package cli

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/pgpkey"
)

// pgpNote follows values that are PGP messages.
const pgpNote = "The owner of a PGP key decrypts a value with: echo VALUE | base64 -d | gpg -dq"

// pgpFlag names files with PGP public keys, for the request field of the same name.
type pgpFlag struct {
	name   string
	isList bool
	values []string
}

// addPGPKeysFlag adds a flag for the PGP keys of unseal keys.
func addPGPKeysFlag(c *cobra.Command, name, noun string) *pgpFlag {
	f := &pgpFlag{name: name, isList: true}
	c.Flags().StringArrayVar(&f.values, name, nil,
		"files with the PGP public keys that encrypt the "+noun+", one for each and in their order; comma-separated")
	return f
}

// addPGPKeyFlag adds a flag for the PGP key of a root token.
func addPGPKeyFlag(c *cobra.Command, name string) *pgpFlag {
	f := &pgpFlag{name: name}
	c.Flags().StringArrayVar(&f.values, name, nil, "a file with the PGP public key that encrypts the root token")
	return f
}

// given is also true for an empty value, so that an unset variable does not turn the encryption off.
func (f *pgpFlag) given() bool { return len(f.values) > 0 }

// addTo reads the files, if any, into the body of a request.
func (f *pgpFlag) addTo(body map[string]any) error {
	if !f.given() {
		return nil
	}
	files := f.values
	if f.isList {
		files = strings.Split(strings.Join(files, ","), ",")
	} else if len(files) > 1 {
		return fmt.Errorf("-%s is given %d times: want one file", f.name, len(files))
	}
	keys := make([]string, len(files))
	for i, file := range files {
		var err error
		if keys[i], err = readPGPKey(strings.TrimPrefix(strings.TrimSpace(file), "@")); err != nil {
			return fmt.Errorf("-%s: cannot use %.200q: %w", f.name, file, withoutPath(err))
		}
	}
	if field := strings.ReplaceAll(f.name, "-", "_"); f.isList {
		body[field] = keys
	} else {
		body[field] = keys[0]
	}
	return nil
}

// readPGPKey returns the key of a file in base64. It checks the key as the server will, so that a private
// key never leaves this machine.
func readPGPKey(file string) (string, error) {
	if file == "" {
		return "", errors.New("want the name of a file with a PGP public key")
	} else if err := pgpkey.CheckName([]byte(file)); err != nil {
		return "", err
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, pgpkey.MaxSize+1))
	if err != nil {
		return "", err
	}
	if text, err := textfile.Decode(data); err == nil && len(data) <= pgpkey.MaxSize { // a binary key is no text
		data = []byte(text)
	}
	if _, err := (&pgpkey.Checker{Now: time.Now()}).Check(data); err != nil {
		return "", err
	}
	packets, err := pgpkey.Decode(data)
	return base64.StdEncoding.EncodeToString(packets), err
}

// pgpRows shows the holders of the present keys who will get the result of an attempt.
func pgpRows(attempt map[string]any) []output.Row {
	if list, _ := attempt["pgp_fingerprints"].([]any); len(list) > 0 {
		return []output.Row{{Key: "PGP Fingerprints", Value: list}}
	} else if one, _ := attempt["pgp_fingerprint"].(string); one != "" {
		return []output.Row{{Key: "PGP Fingerprint", Value: one}}
	}
	return nil
}
