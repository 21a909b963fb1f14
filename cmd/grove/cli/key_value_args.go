package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// parseFields reads key=value arguments: key=@file takes the file, key=- standard input; a lone
// "-" or @file is a whole JSON object. A key that comes again makes a list. Errors do not show the
// arguments, which can be secrets.
func (s *session) parseFields(args []string) (map[string]any, error) {
	out := map[string]any{}
	for i, a := range args {
		if a == "" {
			continue // a script's "$OPTIONAL"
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
		text, err := s.expand(v)
		if err != nil && strings.HasPrefix(v, "@") {
			return nil, fmt.Errorf(`key=value argument %d: %s=@… names a file: %w. If the value itself begins with @, write %s=\@…`, i+1, k, withoutPath(err), k)
		}
		if err != nil {
			return nil, fmt.Errorf("key=value argument %d, %s: %w", i+1, k, err)
		}
		if text != v && isCredential(k) {
			text = strings.TrimRight(text, "\r\n")
		}
		switch old := out[k].(type) {
		case nil:
			out[k] = text
		case []any:
			out[k] = append(old, text)
		default:
			out[k] = []any{old, text}
		}
	}
	return out, nil
}

// isObjectFile reports whether an argument is @file. One with a = is a pair whose key begins with
// @, unless there is such a file.
func isObjectFile(a string) bool {
	if !strings.HasPrefix(a, "@") {
		return false
	}
	_, err := os.Stat(a[1:])
	return err == nil || !strings.Contains(a, "=")
}

// readJSONObject reads a JSON object into fields. Numbers stay as they are written.
func (s *session) readJSONObject(into map[string]any, arg string) error {
	text, err := s.expand(arg)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader([]byte(text)))
	d.UseNumber()
	if err := d.Decode(&into); err != nil {
		return fmt.Errorf("not a JSON object: %w", err)
	}
	return nil
}

// parseQuery makes a query of key=value arguments, for requests without a body.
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

// expand reads what "-" and "@file" stand for; `\@` is a plain "@".
func (s *session) expand(v string) (string, error) {
	switch {
	case v == "-":
		b, err := io.ReadAll(io.LimitReader(s.env.Stdin, client.MaxResponseBytes))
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

// withoutPath returns why a file cannot be read, without its name: what was taken for a name can be
// a secret.
func withoutPath(err error) error {
	var at *fs.PathError
	if errors.As(err, &at) {
		return at.Err
	}
	return err
}

// isCredential reports whether a field is one that nobody would end with a line break: editors and
// echo add it.
func isCredential(name string) bool {
	for _, end := range []string{"password", "token", "jwt", "secret", "secret_id", "role_id", "bindpass"} {
		if strings.HasSuffix(name, end) {
			return true
		}
	}
	return false
}
