package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// parseFields parses key=value arguments. key=@file reads the value from a file and key=- from
// standard input. A lone "-" or @file supplies a JSON object. A repeated key becomes a list. Errors
// omit the values, which may be secrets.
func (s *session) parseFields(args []string) (map[string]any, error) {
	if s.exactValues && countStdinArgs(args) > 1 {
		return nil, errors.New("only one argument can read standard input")
	}
	out := map[string]any{}
	for i, a := range args {
		if a == "" {
			continue // scripts pass unset variables as empty arguments
		}
		k, v, ok := strings.Cut(a, "=")
		if a == "-" || isObjectFile(a) {
			if err := s.readJSONObject(out, a); err != nil {
				return nil, fmt.Errorf("key=value argument %d: %w", i+1, err)
			}
			continue
		}
		if !ok || k == "" {
			return nil, fmt.Errorf("key=value argument %d: want key=value, @file or -", i+1)
		}
		text, err := s.fieldValue(i+1, k, v)
		if err != nil {
			return nil, err
		}
		out[k] = addValue(out[k], text)
	}
	return out, nil
}

func countStdinArgs(args []string) (n int) {
	for _, a := range args {
		if _, v, _ := strings.Cut(a, "="); a == "-" || v == "-" {
			n++
		}
	}
	return n
}

// isObjectFile reports whether an argument has the form @file. An argument that contains "=" is a
// key=value pair, unless a file of that name exists.
func isObjectFile(a string) bool {
	if !strings.HasPrefix(a, "@") {
		return false
	}
	_, err := os.Stat(a[1:])
	return err == nil || !strings.Contains(a, "=")
}

// readJSONObject merges the JSON object from "-" or @file into a map. Numbers keep their precision.
func (s *session) readJSONObject(into map[string]any, arg string) error {
	text, err := s.expand(arg)
	if err != nil {
		return err
	}
	source := strings.TrimPrefix(arg, "@")
	if arg == "-" {
		source = "standard input"
	}
	if err := textfile.DecodeJSONObject(text, &into); err != nil {
		return fmt.Errorf("%s:%w", source, err)
	}
	return nil
}

// parseQuery parses key=value arguments as a URL query, for requests without a body.
func (s *session) parseQuery(args []string) (url.Values, error) {
	fields, err := s.parseFields(args)
	if err != nil {
		return nil, err
	}
	q := url.Values{}
	for k, v := range fields {
		if list, ok := v.([]any); ok {
			for _, e := range list {
				q.Add(k, output.Text(e))
			}
			continue
		}
		q.Set(k, output.Text(v))
	}
	return q, nil
}

// expand replaces "-" with standard input and "@file" with the file's content. `\@` escapes a
// leading "@".
func (s *session) expand(v string) (string, error) {
	switch {
	case v == "-":
		b, err := client.ReadBody(s.env.Stdin)
		if err != nil {
			return "", err
		}
		return textfile.Decode(b)
	case strings.HasPrefix(v, "@"):
		return textfile.Read(v[1:])
	case strings.HasPrefix(v, `\@`):
		return v[1:], nil
	}
	return v, nil
}

// expandExactly is expand for the value of a secret: it keeps every byte, a byte order mark too.
func (s *session) expandExactly(v string) (string, error) {
	value, err := []byte(v), error(nil)
	switch {
	case v == "-":
		value, err = client.ReadBody(s.env.Stdin)
	case strings.HasPrefix(v, "@"):
		value, err = os.ReadFile(v[1:])
	case strings.HasPrefix(v, `\@`):
		value = value[1:]
	}
	if err == nil && !utf8.Valid(value) {
		err = errors.New("the value is not UTF-8, so JSON would change it: encode it with base64, or save it as UTF-8")
	}
	return string(value), err
}

// withoutPath removes the file name from an error. The name may be a secret that starts with "@".
func withoutPath(err error) error {
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		return at.Err
	}
	return err
}

// isCredential reports whether a field holds a credential. A trailing newline in such a field comes
// from an editor or from echo, and is not part of the value.
func isCredential(name string) bool {
	for _, end := range []string{"password", "token", "jwt", "secret", "secret_id", "role_id", "bindpass"} {
		if strings.HasSuffix(name, end) {
			return true
		}
	}
	return false
}

// fieldValue expands the value of the n-th argument, k=v.
func (s *session) fieldValue(n int, k, v string) (string, error) {
	expand := s.expand
	if s.exactValues {
		expand = s.expandExactly
	}
	text, err := expand(v)
	if converted, ok := textfile.AsPEM(err); ok {
		s.warn("The value of %s is in DER, and is sent as PEM.", k)
		return converted, nil
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); err != nil && strings.HasPrefix(v, "@") &&
		(unreadable || !s.exactValues) {
		return "", fmt.Errorf(`key=value argument %d: %s=@… names a file: %w. `+
			`If the value itself begins with @, write %s=\@…`, n, k, withoutPath(err), k)
	}
	if err != nil {
		return "", fmt.Errorf("key=value argument %d, %s: %w", n, k, err)
	}
	if text != v && isCredential(k) && !s.exactValues {
		text = strings.TrimRight(text, "\r\n")
	}
	return text, nil
}

// addValue returns the value of a key after one more argument: a repeated key makes a list.
func addValue(value any, text string) any {
	switch old := value.(type) {
	case nil:
		return text
	case []any:
		return append(old, text)
	default:
		return []any{old, text}
	}
}
