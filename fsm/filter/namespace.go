package filter

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
)

// The administrator of a namespace chooses its names freely, so they must not decide about a filter
// that is not meant for that namespace. A condition on a name therefore selects only tokens of the
// root namespace, even if it is negated. If "and" joins it to a condition on the namespace, it
// compares the names of each token's own namespace instead.

// Confine returns a filter that selects what text selects inside of one namespace. text must be a valid filter.
func Confine(id namespace.ID, text string) string {
	if id == namespace.Root {
		return text
	}
	own := "namespace_id == " + strconv.Quote(string(id))
	if strings.TrimSpace(text) == "" {
		return own
	}
	return own + " and (" + text + ")"
}

// ReadsNamespace reports whether the filter has a condition on Namespace, Within or NamespaceID.
func (f *Filter) ReadsNamespace() bool {
	return f.Uses(Namespace) || f.Uses(Within) || f.Uses(NamespaceID)
}

// ReadsNamespace reports whether the field is Namespace, Within or NamespaceID.
func (c *Condition) ReadsNamespace() bool {
	return c.Field == Namespace || c.Field == Within || c.Field == NamespaceID
}

// NamespacePath returns the path that a condition on Namespace or Within names, as namespace.Namespace has it.
func (c *Condition) NamespacePath() (path string, ok bool) {
	return c.namespacePath, c.Field == Namespace || c.Field == Within
}

// SkipsNamespaces reports whether a condition on a name keeps the filter from selecting outside of the root namespace.
func (f *Filter) SkipsNamespaces() bool {
	return !f.ReadsNamespace() && slices.ContainsFunc(f.Conditions(), (*Condition).DependsOnNamespace)
}

// HomesOf returns the namespaces in which the filter looks for the name of a condition that NamesLocalOwner.
func (f *Filter) HomesOf(owner *Condition, table namespace.Table) (ids []namespace.ID) {
	required := f.Required()
	for _, n := range append(table.Rows(), namespace.RootNamespace()) {
		if owner.isHome(n.Path) && !slices.ContainsFunc(required, func(c *Condition) bool {
			holds, _ := c.ByNamespace(table, n.ID.Prefix())
			return c.ReadsNamespace() && !holds
		}) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func (c *Condition) compileNamespace() error {
	path := strings.Trim(c.Value, "/")
	switch {
	case c.dialect == Original:
		return errors.New("this field needs the current dialect")
	case c.Field == NamespaceID:
		if id := namespace.ID(c.Value); id != namespace.Root && !id.IsGenerated() {
			return errors.New(`want "root", or the ID of a namespace, which has 16 hexadecimal digits`)
		}
	case path == string(namespace.Root):
	case slices.ContainsFunc(strings.Split(path, "/"), func(name string) bool { return !namespace.ValidName(name) }):
		return errors.New(`want "root", or the path of a namespace, such as "red/dev"`)
	default:
		c.namespacePath = path + "/"
	}
	return nil
}

// joinNamespace lets the names in e be those of each token's namespace, if other has a condition on that.
func (e *expression) joinNamespace(other *expression) {
	var joins bool
	other.visit(func(c *Condition) { joins = joins || c.ReadsNamespace() })
	e.visit(func(c *Condition) { c.ownNames = c.ownNames || joins })
}

func (e *expression) visit(do func(*Condition)) {
	if e.condition != nil {
		do(e.condition)
		return
	}
	e.left.visit(do)
	e.right.visit(do)
}

// identityID matches the IDs of entities and groups, which are unique in the cluster.
var identityID = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// comparesName reports whether the condition compares a text that the administrator of a namespace can choose.
func (c *Condition) comparesName() bool {
	switch c.Field {
	case DisplayName, Path, Policies, Role, MetaKeys, MetaValue:
		return true
	case Owner, Group, Issuer:
		return c.Value != "" && !identityID.MatchString(c.Value)
	}
	return false
}

// NamesLocalOwner reports whether the condition names an entity or a group by a name that is not only root's.
func (c *Condition) NamesLocalOwner() bool { return c.ownNames && c.isName && c.ReadsOwners() }

// DependsOnNamespace reports whether ByNamespace decides for some tokens.
func (c *Condition) DependsOnNamespace() bool {
	// A token in a namespace can descend from a login of the root namespace, and no team can forge its owner.
	return c.ReadsNamespace() || c.isName && !c.ownNames && (c.excludes || !c.ReadsOwners())
}

// ByNamespace tests the condition for the token with a source path, if its namespace alone decides.
func (c *Condition) ByNamespace(namespaces namespace.Table, sourcePath string) (holds, decided bool) {
	if !c.DependsOnNamespace() {
		return false, false
	}
	if c.testsOwner {
		return c.neutral, true
	}
	home := namespace.Of(sourcePath)
	switch c.Field {
	case NamespaceID:
		return string(home) == c.Value, true
	case Namespace, Within:
		path, known := namespaces.PathOf(home)
		return known && c.matchNamespacePath(path), true
	}
	return c.excludes, home != namespace.Root
}

func (c *Condition) matchNamespacePath(path string) bool {
	return path == c.namespacePath || c.Field == Within && strings.HasPrefix(path, c.namespacePath)
}
