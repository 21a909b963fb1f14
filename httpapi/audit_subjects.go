package httpapi

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/idtoken"
)

// subjects returns the other tokens that a request names, for `grove access unused`. It tries each text in the
// fields and the path of a route that belongs to no engine, so that it needs no list of routes. The refused
// request of a stranger names nothing.
func (t *auditTrail) subjects(err error) (all []audit.Subject) {
	rq := t.rq
	ofEngine := rq.Mount != nil && !t.hasFixedRoute
	if t.route == nil || ofEngine || (err != nil && !rq.HasToken()) {
		return nil
	}
	var texts []string
	for name, value := range rq.Input.Data { // order: sorted below
		if text, isText := value.(string); isText && t.route.HasField(name) {
			texts = append(append(texts, text), claimedAccessors(text)...)
		}
		if audit.IsTokenField(name) {
			all = []audit.Subject{} // an empty list tells the record from one of an earlier release
		}
	}
	if strings.Contains(t.route.Path, "{accessor") {
		texts = append(texts, rq.PathVariable("accessor"))
	}
	slices.Sort(texts)
	for _, text := range slices.Compact(texts) {
		if s := rq.Tokens().Subject(text); s != nil {
			s.Origin = t.mask.origin(s.Origin)
			all = append(all, *s)
		}
	}
	return all
}

// claimedAccessors returns the claims in which a JWT of Grove names its token. The signature does not matter,
// because whoever knows an accessor can also name it directly.
func claimedAccessors(text string) (accessors []string) {
	if !strings.HasPrefix(text, "eyJ") || strings.Count(text, ".") != 2 {
		return nil
	}
	var claims map[string]json.RawMessage
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(text, ".")[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return nil
	}
	for _, name := range []string{"sub", idtoken.AccessorClaim} {
		var accessor string
		if json.Unmarshal(claims[name], &accessor) == nil {
			accessors = append(accessors, accessor)
		}
	}
	return accessors
}
