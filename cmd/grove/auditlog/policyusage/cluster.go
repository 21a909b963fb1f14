package policyusage

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// cluster reads policies, entities and groups when they are first needed.
type cluster struct {
	reader   Reader
	policies map[string]*policy.Policy // nil for a name without a policy
	objects  map[string]*object        // by path
	err      error                     // the first one; later reads find nothing
}

// object is an entity, an alias or a group, as the API returns it.
type object struct {
	ID, Name      string
	Metadata      map[string]string
	Custom        map[string]string `json:"custom_metadata"`
	MountAccessor string            `json:"mount_accessor"`
	MountPath     string            `json:"mount_path"`
	GroupIDs      []string          `json:"group_ids"`
	Aliases       []object
}

func newCluster(r Reader) *cluster {
	return &cluster{
		reader: r, policies: map[string]*policy.Policy{policy.Root: {Name: policy.Root}}, objects: map[string]*object{},
	}
}

func (c *cluster) read(path string, into any) (found bool) {
	if c.err == nil {
		found, c.err = c.reader(path, into)
	}
	return found && c.err == nil
}

func (c *cluster) policy(name string) *policy.Policy {
	p, known := c.policies[name]
	var stored struct {
		Policy       string
		AllowSlashes bool `json:"allow_slashes_in_identity_templates"`
		Inactive     bool `json:"inactive_templates"`
	}
	if !known && c.read("sys/policies/acl/"+name, &stored) {
		p = new(policy.Policy)
		if *p, c.err = acl.Parse(name, stored.Policy); !stored.Inactive {
			acl.Activate(p, stored.AllowSlashes)
		}
	}
	c.policies[name] = p
	return p
}

// conditionalRules returns the rules with conditions of all policies.
func (c *cluster) conditionalRules() (rules []policy.Rule) {
	var list struct{ Keys []string }
	c.read("sys/policy", &list)
	for _, name := range list.Keys {
		if p := c.policy(name); p != nil {
			rules = append(rules, p.Rules...)
		}
	}
	return slices.DeleteFunc(rules, func(r policy.Rule) bool { return !isConditional(&r) })
}

// object returns an empty object if there is none.
func (c *cluster) object(path string) *object {
	if c.objects[path] == nil {
		c.objects[path] = new(object)
		c.read(path, c.objects[path])
	}
	return c.objects[path]
}

// identity supplies the values of templates: from the record if it has them, and otherwise from the cluster.
type identity struct {
	cluster *cluster
	caller  *audit.Auth
}

func (id identity) Text(s *selector.Selector) string {
	switch {
	case id.caller.EntityID == "":
		return ""
	case s.Object == selector.Entity && s.Field == selector.ID:
		return id.caller.EntityID
	case s.Object == selector.Entity && s.Field == selector.Name && id.caller.Owner != "":
		return id.caller.Owner
	}
	switch o := id.objectOf(s); {
	case o == nil:
		return ""
	case s.Field == selector.ID:
		return o.ID
	case s.Field == selector.Name:
		return o.Name
	case s.Field == selector.CustomMetadata:
		return o.Custom[s.Key]
	case o.MountAccessor != "": // a token has the metadata of its own login
		return cmp.Or(id.caller.Metadata[s.Key], o.Metadata[s.Key])
	default:
		return o.Metadata[s.Key]
	}
}

func (id identity) objectOf(s *selector.Selector) *object {
	entity := id.cluster.object("identity/entity/id/" + id.caller.EntityID)
	switch s.Object {
	case selector.Entity:
		return entity
	case selector.GroupByID, selector.GroupByName:
		folder := "identity/group/id/"
		if s.Object == selector.GroupByName {
			folder = "identity/group/name/"
		}
		if g := id.cluster.object(folder + s.Ref); slices.Contains(entity.GroupIDs, g.ID) ||
			slices.Contains(id.caller.Groups, g.Name) {
			return g
		}
		return nil
	}
	for i, alias := range entity.Aliases {
		if alias.MountAccessor == s.Ref || alias.MountPath == s.Ref {
			return &entity.Aliases[i]
		}
	}
	return nil
}
