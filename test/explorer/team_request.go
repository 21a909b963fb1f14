package explorer

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apidoc"
)

// operation is one method of one route, with the example of the reference. A new route, and a route that
// is opened to namespaces, therefore needs no code here.
type operation struct {
	apidoc.Endpoint
	name string // such as "POST auth/token/create"
	// inNamespaces reports that the route does not refuse outside of the root namespace.
	inNamespaces bool
}

func (op *operation) reads() bool { return op.Method == apidoc.Get || op.Method == apidoc.List }

// needsToken reports whether a stranger is refused.
func (op *operation) needsToken() bool {
	return op.Permission.Access == apidoc.ByPolicy || op.Permission.Access == apidoc.AnyToken
}

// idKind is a kind of value that the server generates.
type idKind string

// The kinds that the scripts name. idPatterns has more.
const (
	accessorID idKind = "accessor"
	mountID    idKind = "mount accessor"
	tokenID    idKind = "token"
	leaseID    idKind = "lease"
	entityID   idKind = "entity"
	groupID    idKind = "group"
	externalID idKind = "external group"
	aliasID    idKind = "alias"
	linkID     idKind = "group alias"
	budgetID   idKind = "budget"
	requestID  idKind = "request"
	otherID    idKind = "other"
)

// idPatterns tells the kind from the name of a field, or from a placeholder of an example. The first match wins.
var idPatterns = []struct {
	name *regexp.Regexp
	kind idKind
	// bearer marks a secret that is meant to work for anyone who has it. The teams keep those to themselves.
	bearer bool
}{
	{regexp.MustCompile(`secret.id.accessor$`), "secret ID accessor", false},
	{regexp.MustCompile(`secret.id$`), "secret ID", true},
	{regexp.MustCompile(`(mount|auth.method).accessors?$|accessor of the login`), mountID, false},
	{regexp.MustCompile(`accessor`), accessorID, false},
	{regexp.MustCompile(`wrapping.token`), "wrapping token", true},
	{regexp.MustCompile(`^((client|subject|actor).)?token$|leaked key`), tokenID, false},
	{regexp.MustCompile(`lease.id$|revoked lease`), leaseID, false},
	{regexp.MustCompile(`group.alias.id$`), linkID, false},
	{regexp.MustCompile(`alias.id$`), aliasID, false},
	{regexp.MustCompile(`external group`), externalID, false},
	{regexp.MustCompile(`group.ids?$`), groupID, false},
	{regexp.MustCompile(`entity.ids?$|of an(other)? entity|canonical.id`), entityID, false},
	{regexp.MustCompile(`method.ids?$`), "MFA method", false},
	{regexp.MustCompile(`budget.id$`), budgetID, false},
	{regexp.MustCompile(`^mistake$`), requestID, false},
	{regexp.MustCompile(`^ciphertext$`), "ciphertext", false},
	{regexp.MustCompile(`^serial(.number)?$`), "serial number", false},
	{regexp.MustCompile(`^id$`), otherID, false},
}

// idField is what idPatterns says about a name. Its kind is "" if no pattern matches.
type idField struct {
	kind   idKind
	bearer bool
}

// idFields remembers the results, because the patterns would take most of a run's time.
type idFields map[string]idField

func (known idFields) of(name string) idField {
	f, ok := known[name]
	if !ok {
		for _, p := range slices.Backward(idPatterns) {
			if p.name.MatchString(strings.ToLower(name)) {
				f = idField{p.kind, p.bearer}
			}
		}
		known[name] = f
	}
	return f
}

// kindsOfCreatedIDs tells the kind of the field "id" in the answer of a route.
var kindsOfCreatedIDs = map[string]idKind{
	"identity/entity": entityID, "identity/entity/name/{name}": entityID, "identity/group": groupID,
	"identity/group/name/{name}": externalID, "identity/entity-alias": aliasID, "identity/alias": aliasID,
	"identity/group-alias": linkID, "sys/grove/budgets/self": budgetID,
}

// learn adds the IDs in the answer of a route to those of the team.
func (t *team) learn(known idFields, route string, r *reply) {
	var answer struct {
		Auth, Data object
		WrapInfo   struct{ Token string } `json:"wrap_info"`
		LeaseID    string                 `json:"lease_id"`
	}
	if !r.ok() || json.Unmarshal(r.body, &answer) != nil {
		return
	}
	t.add(leaseID, answer.LeaseID)
	t.add("wrapping token", answer.WrapInfo.Token)
	if strings.Contains(route, "revoke") {
		t.add(requestID, r.header.Get("X-Grove-Request-Id"))
	}
	for _, fields := range []object{answer.Auth, answer.Data} {
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			kind := known.of(name).kind
			if created, ok := kindsOfCreatedIDs[route]; ok && name == "id" {
				kind = created
			}
			if id, ok := fields[name].(string); ok && kind != "" {
				t.add(kind, id)
			}
		}
	}
}

// requestMaker turns the example of an operation into a request of a team.
type requestMaker struct {
	*generator
	known idFields
	by    *team
	// other is the team whose IDs and names it also sends. It may be nil.
	other *team
	// The percentages of the IDs that are the other team's, of the names that are crafted to reach that team,
	// and of the optional fields that are sent.
	foreignIDs, craftedNames, optionalFields int
}

var placeholder = regexp.MustCompile(`<[\w ]+>`)

// cheaperValues replaces the values of examples that would take longer than a script.
var cheaperValues = strings.NewReplacer("rsa-2048", "aes256-gcm96")

// markedFields are the fields in which a team stores its mark, if their type allows.
var markedFields = []string{"description", "display_name", "reason", "issuer", "meta", "metadata", "custom_metadata", "data"}

func (m *requestMaker) request(op *operation) call {
	c := call{method: op.Method, path: op.Mount + m.path(op)}
	for _, h := range op.Example.Headers {
		c = c.with(h.Name, m.fill(op, h.Text))
	}
	fields := m.fields(op)
	switch {
	case op.Body == apidoc.Form:
		c.body = formOf(fields)
		c = c.with("Content-Type", "application/x-www-form-urlencoded")
	case op.HasBody() && op.Body != apidoc.File:
		c.body = jsonText(fields)
	case len(fields) > 0:
		c.path += "?" + formOf(fields)
	}
	return c
}

func formOf(fields object) string {
	form := url.Values{}
	for name, value := range fields { // order: Encode sorts
		list, isList := value.([]any)
		if !isList {
			list = []any{value}
		}
		for _, v := range list {
			form.Add(name, fmt.Sprint(v))
		}
	}
	return form.Encode()
}

// path returns the path of the example, whose last variable may be crafted.
func (m *requestMaker) path(op *operation) string {
	example := op.Example.Path
	if len(op.Variables) == 1 && m.percent(m.craftedNames) {
		before, after, _ := strings.Cut(op.Path, "{"+op.Variables[0].Name+"}")
		name := m.fill(op, strings.TrimSuffix(strings.TrimPrefix(example, before), after))
		if strings.Contains(before, "revoke-") { // the prefix of the example selects nothing here
			return before + pick(m.generator, "auth/token/create", "auth/userpass", "ssh", m.craft("ssh"), "/")
		}
		return before + m.craft(name) + after
	}
	return m.fill(op, example)
}

func (m *requestMaker) fields(op *operation) object {
	fields := object{}
	for _, f := range op.Example.Fields {
		var value any
		_ = json.Unmarshal(f.JSON, &value) // the catalog has encoded it
		fields[f.Name] = m.vary(op, value)
	}
	if op.Body == apidoc.AnyObject {
		fields["mark"] = m.by.mark
	}
	for _, p := range op.Parameters {
		_, given := fields[p.Name]
		switch marked := slices.Contains(markedFields, p.Name); {
		case p.Parent != "" || p.Compat || p.Variant != "":
		case marked && (p.Type == apidoc.MapParameter || p.Type == apidoc.ObjectParameter):
			fields[p.Name] = object{"team": "a", "mark": m.by.mark}
		case marked && p.Type == apidoc.StringParameter && !strings.HasPrefix(op.Path, "identity/oidc/"):
			fields[p.Name] = m.by.mark
		case p.Name == "policy" && given && !strings.Contains(op.Path, "password"):
			fields[p.Name] = m.by.markedPolicy()
		case !given && m.percent(m.optionalFields):
			if value := m.optional(op, p); value != nil {
				fields[p.Name] = value
			}
		}
	}
	return fields
}

// optional returns a value for a field that the example lacks, or nil.
func (m *requestMaker) optional(op *operation, p apidoc.Parameter) any {
	switch f := m.known.of(p.Name); {
	case p.Name == "wait" || p.Name == "follow" || p.Name == "index": // they keep a request open
	case p.Name == "scan" && m.craftedNames == 0: // a parent would rightly see the namespaces below the busy team
	case f.kind != "" && p.Type == apidoc.StringParameter:
		return m.id(op, f)
	case f.kind != "" && p.Type == apidoc.ListParameter:
		return []any{m.id(op, f)}
	case strings.HasSuffix(p.Name, "policies") && p.Type == apidoc.ListParameter:
		return m.vary(op, []any{pick(m.generator, "web", "admin")})
	case p.Type == apidoc.BooleanParameter:
		return m.percent(50)
	case p.Type == apidoc.DurationParameter:
		return pick(m.generator, "10m", "1h", "3h")
	case p.Name == "type" && strings.HasPrefix(op.Path, "auth/token/create"):
		return "batch"
	case p.Name == "num_uses":
		return 2
	}
	return nil
}

// vary fills the placeholders in a value of an example, and crafts some of its texts.
func (m *requestMaker) vary(op *operation, value any) any {
	switch v := value.(type) {
	case string:
		if v = m.fill(op, v); m.percent(m.craftedNames) {
			return m.craft(v)
		}
		return v
	case []any:
		for i := range v {
			v[i] = m.vary(op, v[i])
		}
	}
	return value
}

// fill replaces the placeholders of a text. One without an ID, such as "<password>", gets a text of the team.
func (m *requestMaker) fill(op *operation, text string) string {
	if !strings.Contains(text, "<") {
		return cheaperValues.Replace(text)
	}
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		return m.id(op, m.known.of(name[1:len(name)-1]))
	})
}

func (m *requestMaker) id(op *operation, f idField) string {
	owner, kind := m.by, f.kind
	// A route without a caller lets the holder of a token act with it.
	if m.percent(m.foreignIDs) && !f.bearer && (kind != tokenID || op.needsToken()) {
		owner = m.other
	}
	if kind == otherID {
		kind = pick(m.generator, otherID, entityID, groupID, aliasID, linkID)
	}
	if ids := owner.ids[kind]; len(ids) > 0 {
		return pick(m.generator, ids...)
	}
	return "text-of-" + m.by.mark
}

// craft returns a name that could be mistaken for that of the other team, or for a namespace.
func (m *requestMaker) craft(name string) string {
	key := namespace.Mark + string(m.other.id) + "/" + name
	return pick(m.generator, "root", "root", "ROOT", "..", key, key, key, "../"+name, "../../"+name,
		"../"+m.other.path+"/"+name, "/"+m.other.path+"/"+name, string(m.other.id)+"/"+name, "../"+key[1:], "/"+name)
}
