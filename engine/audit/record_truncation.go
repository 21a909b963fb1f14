package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"
)

// Bounds of the parts of a record that a client or a token's holder chooses, in bytes of JSON. They
// apply after hashing, so a shortened value reveals nothing that the whole one would not.
const (
	maxAnonymousData = 8 << 10  // request or response data without a valid token
	maxData          = 64 << 10 // with one
	maxWrittenData   = 1 << 20  // the fields that Record.WrittenField accepts, beside maxData for the others
	maxListData      = 1 << 20  // response data of a list
	maxText          = 4 << 10  // a path, display name or error
	maxTexts         = 16 << 10 // metadata, a list of policies, all headers or all warnings
)

const (
	// leftOutKey names the field that counts the fields which a shortened object lacks.
	leftOutKey = "left_out"
	// markerBytes is the room that the note of an omission needs.
	markerBytes = 80
	// maxShortenDepth is the depth below which a value that is too large is replaced as a whole.
	maxShortenDepth = 4
)

// boundRequest shortens q, a hashed copy of r.Request.
func boundRequest(q *Request, r *Record) {
	q.Path, q.ClientCertificateSerialNumber = shortenText(q.Path, maxText),
		shortenText(q.ClientCertificateSerialNumber, maxText)
	q.Data = boundRequestData(q.Data, r)
	q.Headers = shortenMap(q.Headers, maxTexts, nil, shortenTexts, func(note string) []string { return []string{note} })
}

// boundRequestData returns data, or a shortened copy. The fields of a write have a room of their own, which
// padding can neither use nor take away.
func boundRequestData(data map[string]any, r *Record) map[string]any {
	if r.WrittenField == nil {
		return shortenMap(data, r.dataLimit(), r.KnownField, shortenAt(1), leftOutValue)
	}
	if mapSize(data) <= maxData {
		return data
	}
	written, others := map[string]any{}, map[string]any{}
	for name, value := range data { // order: fills maps
		if r.WrittenField(name) {
			written[name] = value
		} else {
			others[name] = value
		}
	}
	kept := shortenMap(others, maxData, nil, shortenAt(1), leftOutValue)
	maps.Copy(kept, shortenMap(written, maxWrittenData, nil, shortenAt(1), leftOutValue))
	return kept
}

// boundResponse shortens p, a hashed copy of r.Response.
func boundResponse(p *Response, r *Record) {
	limit := r.dataLimit()
	if limit == maxData && r.Request.Operation == "list" {
		limit = maxListData
	}
	p.Data, p.Warnings = shortenMap(p.Data, limit, nil, shortenAt(1), leftOutValue), shortenTexts(p.Warnings,
		min(limit, maxTexts))
	if p.WrapInfo != nil {
		p.WrapInfo.CreationPath = shortenText(p.WrapInfo.CreationPath, maxText)
	}
}

// boundAuth shortens a, a hashed copy.
func boundAuth(a *Auth) {
	a.DisplayName = shortenText(a.DisplayName, maxText)
	a.Metadata = shortenMap(a.Metadata, maxTexts, nil, shortenText, func(note string) string { return note })
	a.Policies, a.TokenPolicies = shortenTexts(a.Policies, maxTexts), shortenTexts(a.TokenPolicies, maxTexts)
	a.IdentityPolicies = shortenTexts(a.IdentityPolicies, maxTexts)
	a.Limits = a.Limits.bounded()
	a.Scope = shortenTexts(a.Scope, maxTexts)
	a.Actors, a.Audience = shortenTexts(a.Actors, maxTexts), shortenTexts(a.Audience, maxTexts)
	a.Groups = shortenTexts(a.Groups, maxTexts)
	if results := a.PolicyResults; results != nil && len(results.GrantingPolicies) > 0 {
		shorten := func(p Policy, room int) Policy {
			return Policy{Name: shortenText(p.Name, room-markerBytes), Type: p.Type}
		}
		granting := shortenList(results.GrantingPolicies, maxTexts, shorten, func(note string) Policy {
			return Policy{Name: note}
		})
		a.PolicyResults = &PolicyResults{Allowed: results.Allowed, GrantingPolicies: granting}
	}
}

// dataLimit returns the bound of the data. Only a request with a valid token has a client ID.
func (r *Record) dataLimit() int {
	if r.Request == nil || r.Request.ClientID == "" {
		return maxAnonymousData
	}
	return maxData
}

func leftOutValue(note string) any { return note }

// shortenAt returns the function that shortens a value at that depth of the data to room bytes.
func shortenAt(depth int) func(v any, room int) any {
	return func(v any, room int) any {
		if depth < maxShortenDepth {
			switch v := v.(type) {
			case string:
				return shortenText(v, room)
			case []string:
				return shortenTexts(v, room)
			case []any:
				return shortenList(v, room, shortenAt(depth+1), leftOutValue)
			case []map[string]any:
				list := make([]any, len(v))
				for i := range v {
					list[i] = v[i]
				}
				return shortenList(list, room, shortenAt(depth+1), leftOutValue)
			case map[string]any:
				return shortenMap(v, room, nil, shortenAt(depth+1), leftOutValue)
			}
		}
		return fmt.Sprintf("[%d bytes left out]", encodedSize(v))
	}
}

// shortenText returns s, or its beginning and the number of missing bytes.
func shortenText(s string, room int) string {
	if textSize(s) <= room {
		return s
	}
	end := 0
	for room -= markerBytes; end < len(s); {
		_, width := utf8.DecodeRuneInString(s[end:])
		if room -= textSize(s[end:end+width]) - len(`""`); room < 0 {
			break
		}
		end += width
	}
	return fmt.Sprintf("%s[%d bytes left out]", s[:end], len(s)-end)
}

func shortenTexts(list []string, room int) []string {
	return shortenList(list, room, shortenText, func(note string) string { return note })
}

// shortenList returns list, or its first elements and one that counts the missing ones.
func shortenList[T any](list []T, room int, shorten func(T, int) T, marker func(note string) T) []T {
	for i := range list {
		size := encodedSize(list[i]) + len(",")
		if size <= room-markerBytes {
			room -= size
			continue
		}
		kept := slices.Clone(list[:i])
		if room >= 3*markerBytes {
			kept = append(kept, shorten(list[i], room-markerBytes))
		}
		if missing := len(list) - len(kept); missing > 0 {
			kept = append(kept, marker(fmt.Sprintf("[%d elements left out]", missing)))
		}
		return kept
	}
	return list
}

// shortenMap returns m, or a copy that fits into room. The fields that known accepts come first,
// and small ones before large ones, so that padding cannot push the fields of an operation out of
// its record. known may be nil.
func shortenMap[T any](
	m map[string]T, room int, known func(string) bool, shorten func(T, int) T, marker func(note string) T,
) map[string]T {
	if mapSize(m) <= room {
		return m
	}
	sizes := make(map[string]int, len(m))
	for k, v := range m {
		sizes[k] = textSize(k) + len(":,") + encodedSize(v)
	}
	rank := func(k string) int {
		if known != nil && known(k) {
			return 0
		}
		return 1
	}
	keys := slices.SortedFunc(maps.Keys(m), func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), sizes[a]-sizes[b], cmp.Compare(a, b))
	})
	kept := map[string]T{}
	room -= markerBytes
	for _, k := range keys {
		forOthers := min(room-room/2, maxData) // the room that a shortened field leaves
		if forValue := room - forOthers - textSize(k) - len(":,"); sizes[k] > room && forValue >= 2*markerBytes {
			kept[k], room = shorten(m[k], forValue), forOthers
		} else if sizes[k] <= room {
			kept[k], room = m[k], room-sizes[k]
		}
	}
	if missing := len(m) - len(kept); missing > 0 {
		kept[leftOutKey] = marker(fmt.Sprintf("[%d fields left out]", missing))
	}
	return kept
}

// encodedSize returns at least the length of v in JSON. It encodes only rare types.
func encodedSize(v any) int {
	switch v := v.(type) {
	case nil, bool:
		return len("false")
	case string:
		return textSize(v)
	case Policy:
		return len(`{"name":,"namespace_id":,"type":}`) + textSize(v.Name) + textSize(v.NamespaceID) + textSize(v.Type)
	case []string:
		return listSize(v)
	case []any:
		return listSize(v)
	case []map[string]any:
		return listSize(v)
	case map[string]any:
		return mapSize(v)
	case map[string]string:
		return mapSize(v)
	}
	b, _ := json.Marshal(v) // encoding the record reports the error
	return len(b)
}

func listSize[T any](list []T) int {
	n := len("[]")
	for i := range list {
		n += encodedSize(list[i]) + len(",")
	}
	return n
}

func mapSize[T any](m map[string]T) int {
	n := len("{}")
	for k, v := range m {
		n += textSize(k) + len(":,") + encodedSize(v)
	}
	return n
}

// textSize returns at least the length of s as a JSON string of encoding/json.
func textSize(s string) int {
	n := len(`""`)
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			n += len(`\"`)
		case r < ' ' || r == '<' || r == '>' || r == '&' || r == utf8.RuneError || r == '\u2028' || r == '\u2029':
			n += len(`\u0000`)
		default:
			n += utf8.RuneLen(r)
		}
	}
	return n
}
