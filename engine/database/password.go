package database

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

const (
	lower        = "abcdefghijklmnopqrstuvwxyz"
	upper        = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits       = "0123456789"
	alphanumeric = lower + upper + digits
	// randomLength is the length of a default password and of the random part of a default username
	// before truncation.
	randomLength = 20
)

// randomString returns n random characters from alphabet.
func randomString(r io.Reader, n int, alphabet string) (string, error) {
	limit := 256 - 256%len(alphabet) // reject bytes from here on to avoid modulo bias
	out, b := make([]byte, 0, n), make([]byte, n)
	for len(out) < n {
		if _, err := io.ReadFull(r, b); err != nil {
			return "", fmt.Errorf("generating random characters: %w", err)
		}
		for _, x := range b {
			if int(x) < limit && len(out) < n {
				out = append(out, alphabet[int(x)%len(alphabet)])
			}
		}
	}
	return string(out), nil
}

// newPassword generates a password that meets common complexity rules. It contains every character
// class and needs no escaping.
func newPassword(r io.Reader) (string, error) {
	for {
		p, err := randomString(r, randomLength, alphanumeric+"-")
		if err != nil || (strings.ContainsAny(p, lower) && strings.ContainsAny(p, upper) &&
			strings.ContainsAny(p, digits) && strings.Contains(p[1:], "-") && p[0] != '-') {
			return p, err
		}
	}
}

// unquotable are characters that could end the quotes around a name or password in a statement.
const unquotable = "'\"`\\;"

// newPassword generates a password with the connection's password_policy, if it has one.
func (c *config) newPassword(rq *engine.Request) (string, error) {
	if c.PasswordPolicy == "" {
		return newPassword(rq.Rand)
	}
	p, err := rq.PasswordPolicy(c.PasswordPolicy)
	switch {
	case err != nil:
		return "", err
	case p == nil:
		return "", engine.Invalid("password policy %q does not exist: write it to sys/policies/password/%s, "+
			"or change password_policy of the connection", c.PasswordPolicy, c.PasswordPolicy)
	case p.HasAny(unquotable):
		return "", engine.Invalid("password policy %q allows characters that cannot be put into a statement: "+
			"remove %s from its charsets", c.PasswordPolicy, unquotable)
	}
	return p.Generate(rq.Rand)
}

// checkPolicy returns a warning if the password_policy in the request cannot generate a password.
// This is not an error, because the policy may be written after the connection.
func (c *config) checkPolicy(rq *engine.Request) ([]string, error) {
	if rq.Text("password_policy") == "" {
		return nil, nil
	}
	_, err := c.newPassword(rq)
	if isInvalid(err) {
		return []string{err.Error()}, nil
	}
	return nil, err
}

// isInvalid reports whether err is a permanent refusal.
func isInvalid(err error) bool {
	refusal := new(fsm.Error)
	return errors.As(err, &refusal) && refusal.Code == fsm.Invalid
}

// usernameLength returns the maximum length of the connection's usernames in bytes.
func (db *database) usernameLength() int {
	if long, ok := db.plugin.(LongUsernames); ok && db.config.UsernameTemplate != "" {
		return long.MaxUsernameLength()
	}
	return db.plugin.UsernameLength()
}

// newUsername generates a username from the connection's template. Without a template, it uses
// Vault's format "v-DISPLAY-ROLE-RANDOM-TIME", truncated to length.
func (c *config) newUsername(rq *engine.Request, role string, length int) (string, error) {
	if c.UsernameTemplate != "" {
		return templatedUsername(rq, c.UsernameTemplate, role, length)
	}
	s, err := randomString(rq.Rand, randomLength, alphanumeric)
	if err != nil {
		return "", err
	}
	name := fmt.Sprintf("v-%s-%s-%s-%d", usernamePart(rq.Client.DisplayName), usernamePart(role), s,
		rq.RealNow().Unix())
	return name[:min(len(name), length)], nil
}

// usernamePart truncates s to eight characters and replaces those that could need escaping.
func usernamePart(s string) string {
	s = strings.Map(func(c rune) rune {
		if strings.ContainsRune(alphanumeric+"_.-", c) {
			return c
		}
		return '-'
	}, s)
	return s[:min(len(s), 8)]
}

// checkQuotable rejects a name or password that could break out of its quotes in a statement.
func checkQuotable(field, s string) error {
	if s == "" || strings.ContainsAny(s, unquotable) ||
		strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f }) {
		return engine.Invalid("%s %q is invalid: it must be non-empty and contain no quotes, backslashes, "+
			"semicolons or control characters", field, s)
	}
	return nil
}
