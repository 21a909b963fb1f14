package field

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// This file describes what handlers do with a field beyond the conversion to its kind, so that a
// policy can judge the value that is used. A name has the same meaning on every route of the API.

// synonyms lists the names that set one value, in the order of their precedence.
var synonyms = [][]string{
	{"token_policies", "policies"}, {"token_ttl", "ttl", "lease"}, {"token_max_ttl", "max_ttl"},
	{"token_explicit_max_ttl", "explicit_max_ttl"}, {"token_period", "period"}, {"token_num_uses", "num_uses"},
	{"token_bound_cidrs", "bound_cidrs"}, {"secret_id_bound_cidrs", "bound_cidr_list"},
	{"policy", "rules"}, {"lease_id", "url_lease_id"}, {"canonical_id", "entity_id"}, {"paths", "path"},
	{"recursive", "scan"}, {"hash_algorithm", "algorithm"},
}

// Synonyms returns the names among fields that set the same value as name, with name itself. If a
// request has several of them, the first one counts.
func Synonyms(fields engine.Fields, name string) []string {
	if i := slices.IndexFunc(synonyms, func(names []string) bool { return slices.Contains(names, name) }); i >= 0 &&
		fields[name] != 0 {
		return slices.DeleteFunc(slices.Clone(synonyms[i]), func(other string) bool { return fields[other] == 0 })
	}
	return []string{name}
}

var (
	// The fields of the kind Text that their handlers parse.
	textDurations = []string{
		"ttl", "lease", "period", "explicit_max_ttl", "default_lease_ttl", "max_lease_ttl", "unused_for", "heartbeat",
	}
	textIntegers = []string{"max_depth", "limit"}
	textLists    = []string{
		"value", "url", "groups", "allowed_users", "default_user", "allowed_domains", "allowed_extensions",
		"allowed_critical_options", "cidr_list", "exclude_cidr_list",
	}
	wordLists = []string{"scope", "prompt"} // OAuth2 separates with spaces

	// nestedLists are the lists whose elements may be lists again, with their separators.
	nestedLists = map[string]string{"policy_identifiers": ", ", "targets": ",", "kind": ","}

	caseInsensitive = []string{
		"name", "username", "role", "role_name", "default_role", "entity_alias", "allowed_entity_aliases", "groups",
		"value", "header", "url", "userattr", "uri_sans",
	}
	hostNames  = []string{"common_name", "alt_names"}
	mountPaths = []string{"path", "from", "to"}
)

// IsPolicyList reports whether a field holds the policies that a token or an object gets.
func IsPolicyList(name string) bool { return name == "policies" || name == "token_policies" }

// IsNumeric reports whether a field holds a number, a duration or a flag.
func IsNumeric(name string, kind engine.Kind) bool {
	return slices.Contains([]engine.Kind{engine.Integer, engine.Boolean, engine.Seconds, engine.SignedSeconds},
		parsedKind(name, kind, ""))
}

// Value is the value of a field as its handler uses it.
type Value struct {
	// Elements has one element for a single value. The elements of Pairs have the form "key=value".
	Elements []Element
	// Blank reports that the value sets nothing: it is empty, or a zero that means "no limit".
	Blank bool
}

// Element is a single value, or one element of a list.
type Element struct {
	// Text is the spelling of the request, after splitting and FoldText.
	Text string
	// Canonical is equal for all spellings of one value.
	Canonical string
}

// Used returns what a handler makes of a value of the named field. It returns false if the value
// does not convert, or is an object.
func Used(name string, kind engine.Kind, raw any) (Value, bool) {
	if text, err := toText("", raw); kind == engine.Text && err == nil {
		if name == "metadata" { // of a secret ID
			pairs, err := engine.ParseMetadata(text)
			return pairsValue(name, pairs), err == nil
		}
		if slices.Contains(wordLists, name) {
			return listValue(name, strings.Fields(text)), true
		}
		kind, raw = parsedKind(name, kind, text), text
	}
	converted, err := convert(kind, raw)
	if err != nil || kind == engine.Object || kind == engine.Batch {
		return Value{Blank: raw == nil}, raw == nil
	}
	switch v := converted.(type) {
	case string:
		return Value{Elements: []Element{textElement(name, v)}, Blank: strings.TrimSpace(v) == ""}, true
	case []string:
		return listValue(name, flatten(name, v)), true
	case map[string]string:
		return pairsValue(name, v), true
	}
	text, _ := toText("", raw)
	e := Element{Text: text, Canonical: fmt.Sprint(converted)}
	unlimited := e.Canonical == "0s" && name != "overlap" || e.Canonical == "0" && zeroMeansNoLimit(name)
	return Value{Elements: []Element{e}, Blank: text == "" || unlimited}, true
}

// zeroMeansNoLimit reports whether a field is a number of uses or a part of a budget.
func zeroMeansNoLimit(name string) bool {
	return strings.HasSuffix(name, "num_uses") || strings.Contains(name, "budget_") || name == "requests" ||
		name == "tokens"
}

// parsedKind returns the kind to which a handler converts a field of the kind Text.
func parsedKind(name string, kind engine.Kind, text string) engine.Kind {
	parsed := kind
	switch {
	case kind != engine.Text:
	case slices.Contains(textDurations, name):
		parsed = engine.Seconds
	case slices.Contains(textIntegers, name):
		parsed = engine.Integer
	case slices.Contains(textLists, name):
		parsed = engine.Strings
	}
	if parsed != kind {
		if _, err := convert(parsed, text); err != nil { // a word such as "system"
			return kind
		}
	}
	return parsed
}

// flatten splits the elements of one of the nestedLists. An element in JSON stays whole.
func flatten(name string, list []string) (flat []string) {
	separators := nestedLists[name]
	if separators == "" {
		return list
	}
	for _, text := range list {
		if json.Valid([]byte(text)) {
			flat = append(flat, text)
		} else {
			flat = append(flat, strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(separators, r) })...)
		}
	}
	return flat
}

func pairsValue(name string, pairs map[string]string) Value {
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		texts = append(texts, key+"="+pairs[key])
	}
	return listValue(name, texts)
}

func listValue(name string, texts []string) Value {
	var v Value
	for _, text := range texts {
		if text != "" {
			v.Elements = append(v.Elements, textElement(name, text))
		}
	}
	v.Blank = len(v.Elements) == 0
	return v
}

func textElement(name, text string) Element {
	e := Element{Text: FoldText(name, text)}
	switch e.Canonical = strings.TrimSpace(e.Text); { // many handlers trim
	case name == "display_name":
		e.Canonical = strings.TrimSuffix(e.Text, "-")
	case name == "token_type": // the roles of login methods store "default-batch" as "batch"
		e.Canonical = strings.TrimPrefix(e.Canonical, "default-")
	case slices.Contains(mountPaths, name):
		e.Canonical = strings.Trim(e.Text, "/") + "/"
	case name == "context", name == "associated_data": // base64 ignores line breaks and the last bits
		if b, err := base64.StdEncoding.DecodeString(text); err == nil {
			e.Canonical = base64.StdEncoding.EncodeToString(b)
		}
	case slices.Contains(hostNames, name):
		e.Canonical = strings.TrimSuffix(e.Canonical, ".")
	case name == "ip_sans":
		if address, err := netip.ParseAddr(text); err == nil {
			e.Canonical = address.Unmap().String()
		}
	case name == "uri_sans":
		if unescaped, err := url.PathUnescape(e.Canonical); err == nil {
			e.Canonical = strings.ToLower(unescaped)
		}
	case strings.Contains(name, "cidr"):
		if block, err := netip.ParsePrefix(text); err == nil {
			e.Canonical = block.Masked().String()
		} else if address, err := netip.ParseAddr(text); err == nil {
			e.Canonical = netip.PrefixFrom(address, address.BitLen()).String()
		}
	}
	return e
}

// FoldText replaces the characters that make no difference in the named field. It also applies to a
// part of a value.
func FoldText(name, text string) string {
	switch {
	case strings.Contains(name, "policies"), slices.Contains(caseInsensitive, name):
		return strings.ToLower(text)
	case slices.Contains(hostNames, name):
		at := strings.LastIndexByte(text, '@') + 1
		return strings.ToLower(text[:at]) + engine.FoldDomain(text[at:])
	case name == "other_sans":
		return strings.Replace(strings.ToLower(text), ";utf-8:", ";utf8:", 1)
	case name == "display_name":
		return strings.Map(func(r rune) rune {
			if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
				return r
			}
			return '-'
		}, text)
	}
	return text
}

// IsHostName reports whether a field holds the host names of a certificate.
func IsHostName(name string) bool { return slices.Contains(hostNames, name) }
