package request

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// Engines and token roles compare each value that a role allows with each one that a client presents. A team chooses
// both sides, and nothing interrupts a request that has started. So its lists are short.
const (
	maxTeamListValues = 256
	maxTeamListBytes  = 64 << 10
)

// checkTeamLists refuses a long list among the decoded fields for a mount or a token role of a namespace, and among the
// policies of its new tokens. The objects for a secrets engine are data, which it does not compare.
func (rq *Context) checkTeamLists() error {
	if rq.InRoot() || strings.HasPrefix(rq.Path, "identity/") { // groups have a bound of their own
		return nil
	}
	names := []string{"policies"}
	ofLogin := rq.Mount != nil && rq.Mount.Entry.Auth() || strings.HasPrefix(rq.Path, TokenMount+"roles/")
	if ofLogin || rq.Mount != nil && rq.Mount.Engine != nil && rq.Mount.Engine.Match == nil {
		names = slices.Sorted(maps.Keys(rq.Fields))
	}
	for _, name := range names {
		var size listSize
		switch v := rq.Fields[name].(type) {
		case string:
		case []string:
			size.add(v)
		default:
			if ofLogin || rq.Mount == nil {
				size.add(v)
			}
		}
		if size.values > maxTeamListValues || size.bytes > maxTeamListBytes {
			return apierror.BadRequest("field %q has %d values with %d bytes: in a namespace, at most %d with %d are allowed",
				name, size.values, size.bytes, maxTeamListValues, maxTeamListBytes)
		}
	}
	return nil
}

// listSize counts the values of a field at any depth.
type listSize struct{ values, bytes int }

func (s *listSize) add(v any) {
	switch v := v.(type) {
	case []string:
		for _, element := range v {
			s.add(element)
		}
	case []any:
		for _, element := range v {
			s.add(element)
		}
	case map[string]string:
		s.add(slices.Collect(maps.Values(v)))
	case map[string]any:
		s.add(slices.Collect(maps.Values(v)))
	case json.Number:
		s.add(string(v))
	case string:
		s.values, s.bytes = s.values+1, s.bytes+len(v)
	default:
		s.values++
	}
}
