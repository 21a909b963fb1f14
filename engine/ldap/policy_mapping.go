package ldap

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// mapping maps group or user names to policies. Its value is the storage prefix.
type mapping string

const (
	groups mapping = "group/"
	users  mapping = "user/"
)

// entry is the stored mapping of one name.
type entry struct {
	Policies []string `json:"policies"`
	Groups   []string `json:"groups,omitempty"` // a user's groups in addition to the directory's
}

// Slashes are escaped, so that a name is always a single segment of a storage key.
var (
	toKey   = strings.NewReplacer("%", "%25", "/", "%2F")
	fromKey = strings.NewReplacer("%25", "%", "%2F", "/")
)

// normalize trims a name and converts it to lower case, unless names are case-sensitive.
func (c *config) normalize(name string) string {
	name = strings.TrimSpace(name)
	if !c.Users.CaseSensitive {
		name = strings.ToLower(name)
	}
	return name
}

// mappedName returns the canonical form of the name in a groups/ or users/ path.
func mappedName(rq *engine.Request, text string) string {
	c, err := loadConfigOrDefault(rq.Storage)
	if err != nil {
		return text
	}
	return c.normalize(text)
}

// loginName returns the canonical form of the name in a login path.
func loginName(_ *engine.Request, text string) string { return foldName(text) }

// key returns the storage key of the entry that the request names.
func (m mapping) key(rq *engine.Request) (string, error) {
	c, err := loadConfigOrDefault(rq.Storage)
	if err != nil {
		return "", err
	}
	return m.keyOf(c, rq.Text("name")), nil
}

func (m mapping) keyOf(c *config, name string) string {
	return string(m) + toKey.Replace(c.normalize(name))
}

func (m mapping) list(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	names := rq.Storage.List(string(m))
	for i, n := range names {
		names[i] = fromKey.Replace(n)
	}
	return &engine.Response{Keys: names}, nil
}

func (m mapping) read(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	key, err := m.key(rq)
	if err != nil {
		return nil, err
	}
	e, err := engine.LoadOrNil(rq.Storage, key, new(entry))
	if e == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{"policies": e.Policies}
	if m == users {
		data["groups"] = strings.Join(e.Groups, ",")
	}
	return &engine.Response{Data: data}, nil
}

// write replaces the entry.
func (m mapping) write(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfigOrDefault(rq.Storage)
	if err != nil {
		return nil, err
	}
	key := m.keyOf(c, rq.Text("name"))
	if key == string(m) {
		return nil, engine.Invalid("a name must have characters other than spaces")
	}
	return nil, rq.Storage.Save(key, entry{
		Policies: engine.ParsePolicies(rq.Strings("policies")), Groups: c.normalizeGroups(rq.Strings("groups")),
	})
}

// normalizeGroups returns the normalized names, sorted and without duplicates.
func (c *config) normalizeGroups(names []string) []string {
	var out []string
	for _, n := range names {
		if n = c.normalize(n); n != "" {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (m mapping) delete(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	key, err := m.key(rq)
	if err == nil {
		rq.Storage.Delete(key)
	}
	return nil, err
}

// resolvePolicies collects the policies of the configuration, the user and the user's groups. It
// also returns those groups: the directory's, and the ones of the user's entry. It reads only the
// groups that have an entry, because a user can be in thousands of groups.
func (c *config) resolvePolicies(
	tx *engine.Tx, name string, ldapGroups []string,
) (policies, userGroups []string, err error) {
	var u entry
	if _, err := tx.Load(string(users)+toKey.Replace(c.normalize(name)), &u); err != nil {
		return nil, nil, err
	}
	member, userGroups := map[string]bool{}, slices.Concat(ldapGroups, u.Groups)
	for _, g := range userGroups {
		member[toKey.Replace(c.normalize(g))] = true
	}
	all := slices.Concat(c.Policies, u.Policies)
	for _, key := range tx.List(string(groups)) {
		if !member[key] {
			continue
		}
		var g entry
		if _, err := tx.Load(string(groups)+key, &g); err != nil {
			return nil, nil, err
		}
		all = append(all, g.Policies...)
	}
	return engine.ParsePolicies(all), userGroups, nil
}
