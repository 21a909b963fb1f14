package jwt

import (
	"bytes"
	"context"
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

const (
	// smallClaims is the size up to which claims need no reservation, so that an ordinary burst is never refused.
	smallClaims = 48 << 10
	// claimValueBytes is the memory of one decoded value in the worst case, a map with one entry.
	claimValueBytes = 400
)

// reserveForClaims precedes parseClaims. Decoded claims may be fifty times as large as their text.
func reserveForClaims(ctx context.Context, payload []byte) error {
	rq, ok := ctx.Value(requestKey{}).(*engine.Request)
	if !ok || len(payload) <= smallClaims {
		return nil
	}
	values := bytes.Count(payload, []byte(",")) + bytes.Count(payload, []byte("{")) + bytes.Count(payload, []byte("["))
	return rq.ReserveMemory(2*len(payload) + values*claimValueBytes)
}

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

// spendOnGlobs precedes checkBound with globs. Patterns without a star are looked up, and cost nothing.
func (c claims) spendOnGlobs(budget *engine.MatchBudget, bound claims) error {
	for _, name := range sortedNames(bound) {
		globs, _ := asList(bound[name])
		starred := slices.DeleteFunc(textsOf(globs), func(glob string) bool { return !strings.Contains(glob, "*") })
		if len(starred) == 0 {
			continue
		}
		got, _ := asList(c.lookup(name))
		if err := budget.Spend("the bound claim "+name, starred, textsOf(got)); err != nil {
			return err
		}
	}
	return nil
}

// textsOf returns the strings of a list, and "" for each other value.
func textsOf(list []any) []string {
	texts := make([]string, len(list))
	for i, v := range list {
		texts[i], _ = v.(string)
	}
	return texts
}

// checkBound verifies that each claim named in bound has one of the values listed there.
func (c claims) checkBound(bound claims, globs bool) error {
	indexes := map[*any]valueIndex{} // by the first element, because many pointers can name one list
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
		if len(got) > 0 && indexes[&got[0]].texts == nil {
			indexes[&got[0]] = indexValues(got)
		}
		if len(got) == 0 || !anyEqual(want, indexes[&got[0]], globs) {
			return fmt.Errorf("claim %q does not match any associated bound claim values", name)
		}
	}
	return nil
}

// anyEqual reports whether two values have the same type and match. If globs is set, only strings can match.
func anyEqual(want []any, presented valueIndex, globs bool) bool {
	return slices.ContainsFunc(want, func(w any) bool {
		switch w := w.(type) {
		case string:
			return presented.texts[w] || (globs && strings.Contains(w, "*") && presented.matches(w))
		case bool:
			return !globs && presented.booleans[w]
		case json.Number:
			return !globs && presented.hasNumber(w)
		}
		return false
	})
}

// valueIndex holds the values of a claim, so that long lists are not compared pair by pair.
type valueIndex struct {
	texts    map[string]bool
	booleans map[bool]bool
	numbers  map[json.Number]bool
	integers map[int64]bool
	floats   map[float64]bool // has all numbers, and is true for those that are no int64
}

func indexValues(values []any) valueIndex {
	x := valueIndex{map[string]bool{}, map[bool]bool{}, map[json.Number]bool{}, map[int64]bool{}, map[float64]bool{}}
	for _, v := range values {
		switch v := v.(type) {
		case string:
			x.texts[v] = true
		case bool:
			x.booleans[v] = true
		case json.Number:
			x.numbers[v] = true
			i, notInteger := v.Int64()
			if notInteger == nil {
				x.integers[i] = true
			}
			if f, err := v.Float64(); err == nil {
				x.floats[f] = x.floats[f] || notInteger != nil
			}
		}
	}
	return x
}

func (x valueIndex) matches(glob string) bool {
	for strings.Contains(glob, "**") { // each star would cost a step for each text
		glob = strings.ReplaceAll(glob, "**", "*")
	}
	for text := range x.texts {
		if engine.Glob(glob, text) {
			return true
		}
	}
	return false
}

// hasNumber compares integers exactly, and other numbers as floats.
func (x valueIndex) hasNumber(n json.Number) bool {
	f, err := n.Float64()
	if err != nil {
		return x.numbers[n]
	}
	asFloat, present := x.floats[f]
	if i, err := n.Int64(); err == nil {
		return x.integers[i] || asFloat
	}
	return present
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
