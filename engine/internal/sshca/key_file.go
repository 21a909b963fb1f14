package sshca

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/internal/pemfile"
)

// fileLines returns the lines of a saved file, without a byte order mark, outer blanks, empty lines and comments.
func fileLines(text string) (lines []string) {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' || r == '\uFEFF' }) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// parseKeyFile parses the first public key or certificate of a file in the format of OpenSSH, RFC 4716
// or PEM. hasMore reports whether other lines follow it.
func parseKeyFile(text string) (key ssh.PublicKey, hasMore bool, err error) {
	lines := fileLines(text)
	switch {
	case strings.Contains(text, "PRIVATE KEY"), strings.Contains(text, "PuTTY-User-Key-File"):
		return nil, false, errors.New("it is a private key; send the content of the file that ends in .pub")
	case strings.Contains(text, "\x00"):
		return nil, false, errors.New("it is binary or UTF-16; save it as text in UTF-8")
	case len(lines) == 0:
		return nil, false, errors.New("it has no key; send the content of a file such as id_ed25519.pub")
	case lines[0] == "---- BEGIN SSH2 PUBLIC KEY ----":
		return parseRFC4716(lines[1:])
	case strings.HasPrefix(lines[0], "-----BEGIN "):
		return parsePEMKey(strings.Join(lines, "\n"))
	}
	if key, err = parseKeyLine(lines[0]); err != nil {
		if folded, err := parseKeyLine(strings.Join(lines, "")); err == nil {
			return folded, false, nil
		}
	}
	return key, len(lines) > 1, err
}

// parseRFC4716 skips the headers, which have a colon, and which a backslash continues.
func parseRFC4716(lines []string) (key ssh.PublicKey, hasMore bool, err error) {
	end, start := slices.Index(lines, "---- END SSH2 PUBLIC KEY ----"), 0
	if end < 0 {
		return nil, false, errors.New("it lacks the line END SSH2 PUBLIC KEY")
	}
	for start < end && (strings.Contains(lines[start], ":") || start > 0 && strings.HasSuffix(lines[start-1], `\`)) {
		start++
	}
	key, err = parseKeyLine(strings.Join(lines[start:end], ""))
	return key, end+1 < len(lines), err
}

func parsePEMKey(text string) (key ssh.PublicKey, hasMore bool, err error) {
	var public any
	blocks, err := pemfile.Decode(text)
	if err != nil {
		return nil, false, err
	}
	switch block := blocks[0]; block.Type {
	case "PUBLIC KEY":
		public, err = x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		public, err = x509.ParsePKCS1PublicKey(block.Bytes)
	default:
		err = fmt.Errorf("its PEM block is a %.64s, and no PUBLIC KEY", block.Type)
	}
	if err == nil {
		key, err = ssh.NewPublicKey(public)
	}
	if err == nil {
		key, err = ssh.ParsePublicKey(key.Marshal()) // NewPublicKey checks less
	}
	return key, len(blocks) > 1, err
}

// parseKeyLine parses one line of an authorized_keys file, or only its base64 part, which also has the
// type. It refuses options such as from="…", because a certificate would not keep them.
func parseKeyLine(line string) (ssh.PublicKey, error) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil, errors.New("the key is empty")
	}
	wire, err := base64.StdEncoding.DecodeString(words[min(1, len(words)-1)])
	if err != nil {
		return nil, errors.New("it must start with the type of the key, followed by the key in base64, " +
			"without options or a host name before them")
	}
	key, err := ssh.ParsePublicKey(wire)
	if err != nil {
		return nil, fmt.Errorf("%.200v", err)
	}
	return key, nil
}

// asKeyLine returns the text of a key unchanged if it is one plain line, because Terraform compares it.
func asKeyLine(text string, key ssh.PublicKey) string {
	line := strings.TrimSpace(text)
	words := strings.Fields(line)
	if (len(words) == 1 || words[0] == key.Type()) && !strings.ContainsAny(line, "\r\n\uFEFF") {
		return text
	}
	return string(ssh.MarshalAuthorizedKey(key))
}

// asPrivatePEM returns a saved private key in the form that ssh.ParsePrivateKey takes.
func asPrivatePEM(text string) (string, error) {
	if strings.Contains(text, "PuTTY-User-Key-File") {
		return "", errors.New("it is in the format of PuTTY: convert it with puttygen -O private-openssh")
	}
	blocks, err := pemfile.Decode(text)
	for i, b := range blocks {
		switch {
		case b.Type == "ENCRYPTED "+pemfile.PrivateKey:
			return "", errors.New("it has a passphrase: remove that from a copy with ssh-keygen -p")
		case strings.HasSuffix(b.Type, pemfile.PrivateKey):
			return pemfile.Encode(blocks[i : i+1]), nil
		}
	}
	return "", cmp.Or(err, errors.New("none of its PEM blocks is a private key"))
}
