package jwt

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// claims is the decoded payload of a token. Numbers are json.Number.
type claims map[string]any

// parseClaims reads the payload of a token.
func parseClaims(payload []byte) (claims, error) {
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber()
	var c claims
	switch err := d.Decode(&c); {
	case err != nil:
		return nil, fmt.Errorf("the claims are not a JSON object: %w", err)
	case c == nil:
		return nil, errors.New("the claims are not a JSON object")
	}
	return c, nil
}

// UnmarshalJSON implements json.Unmarshaler. It keeps the full precision of numbers.
func (c *claims) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	var m map[string]any
	err := d.Decode(&m)
	*c = m
	return err
}

// lookup returns a claim by name or by a JSON pointer (RFC 6901) such as "/groups/0". It returns
// nil if the claim does not exist.
func (c claims) lookup(name string) any {
	if !strings.HasPrefix(name, "/") {
		return c[name]
	}
	var at any = map[string]any(c)
	for part := range strings.SplitSeq(name[1:], "/") {
		part = strings.ReplaceAll(strings.ReplaceAll(part, "~1", "/"), "~0", "~")
		switch v := at.(type) {
		case map[string]any:
			at = v[part]
		case []any:
			i, err := strconv.ParseUint(part, 10, 31)
			if err != nil || i >= uint64(len(v)) {
				return nil
			}
			at = v[i]
		default:
			return nil
		}
	}
	return at
}

// asList returns a list unchanged and wraps a scalar in a list. ok is false for objects and null.
func asList(v any) (list []any, ok bool) {
	switch v := v.(type) {
	case []any:
		return v, true
	case string, bool, json.Number:
		return []any{v}, true
	}
	return nil, false
}

// asStrings is like asList, but accepts only strings.
func asStrings(v any) (texts []string, ok bool) {
	list, ok := asList(v)
	for _, e := range list {
		s, isText := e.(string)
		if !isText {
			return nil, false
		}
		texts = append(texts, s)
	}
	return texts, ok
}

// checkBound verifies that each claim named in bound has one of the values listed there.
func (c claims) checkBound(bound claims, globs bool) error {
	for _, name := range sortedNames(bound) {
		value := c.lookup(name)
		if value == nil {
			return fmt.Errorf("claim %q is missing", name)
		}
		got, ok := asList(value)
		if !ok {
			return fmt.Errorf("received claim is not a string, bool, int or list: %q", name)
		}
		want, ok := asList(bound[name])
		if !ok {
			return fmt.Errorf("bound claim is not a string, bool, int or list: %v", bound[name])
		}
		if !anyEqual(want, got, globs) {
			return fmt.Errorf("claim %q does not match any associated bound claim values", name)
		}
	}
	return nil
}

func anyEqual(want, got []any, globs bool) bool {
	return slices.ContainsFunc(want, func(w any) bool {
		return slices.ContainsFunc(got, func(g any) bool { return sameValue(w, g, globs) })
	})
}

// sameValue reports whether two values have the same type and match. If globs is set, only strings
// can match.
func sameValue(want, got any, globs bool) bool {
	switch w := want.(type) {
	case string:
		g, ok := got.(string)
		return ok && (w == g || globs && engine.Glob(w, g))
	case bool:
		g, ok := got.(bool)
		return ok && w == g && !globs
	case json.Number:
		g, ok := got.(json.Number)
		return ok && sameNumber(w, g) && !globs
	}
	return false
}

// sameNumber compares integers exactly, and other numbers as floats.
func sameNumber(a, b json.Number) bool {
	if a == b {
		return true
	}
	i, errA := a.Int64()
	j, errB := b.Int64()
	if errA == nil && errB == nil {
		return i == j
	}
	x, errA := a.Float64()
	y, errB := b.Float64()
	return errA == nil && errB == nil && x == y
}

// toMetadata returns the token metadata that claim_mappings selects.
func (c claims) toMetadata(mappings map[string]string) (map[string]string, error) {
	meta := map[string]string{}
	for source, target := range mappings {
		value := c.lookup(source)
		if value == nil {
			continue
		}
		s, ok := value.(string)
		if !ok {
			return nil, fmt.Errorf("error converting claim '%s' to string", source)
		}
		meta[target] = s
	}
	return meta, nil
}
