package page

import (
	"cmp"
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/wire"
)

// Alias is an account or a group at a login method.
type Alias struct {
	ID, Name      string
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path"`
}

// Method returns the path of the login method, or its accessor if it was disabled.
func (a Alias) Method() string {
	return cmp.Or(strings.TrimSuffix(strings.TrimPrefix(a.MountPath, "auth/"), "/"), a.MountAccessor)
}

var (
	entityID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	// entityMark matches the results of entityText that nameEntities replaces. Escaped text cannot.
	entityMark = regexp.MustCompile(`<bdi data-entity="([^"]+)" class="short">[^<]*</bdi>`)
)

// EntityLabel returns the name of an entity, or its first alias as METHOD:NAME if nobody has named it.
func EntityLabel(name string, aliases []Alias) string {
	if len(aliases) == 0 || !wire.IsGeneratedEntityName(name) {
		return name
	}
	return aliases[0].Method() + ":" + aliases[0].Name
}

// entityText shows an entity of which a page knows the ID, and perhaps the name. The name may be an ID too.
func entityText(id, name string) template.HTML {
	const mark = `<bdi data-entity="%s" class="short">%s</bdi>`
	switch text := cmp.Or(name, id); {
	case text == "":
		return ""
	case (wire.IsGeneratedEntityName(text) || entityID.MatchString(text)) && entityID.MatchString(cmp.Or(id, text)):
		return markup(mark, cmp.Or(id, text), text)
	default:
		return shortText(text)
	}
}

// The numbers of entities that one page reads for their labels. A token with a budget pays for each.
const (
	maxLabels        = 100
	maxMeteredLabels = 1
)

// nameEntities replaces the IDs and generated names in a page by labels. It reads each entity with the
// user's token, and leaves those that the user may not read.
func (c *Context) nameEntities(html []byte) []byte {
	const folder = "identity/entity/id/"
	limit := maxLabels
	if c.Session.Metered {
		limit = maxMeteredLabels
	}
	var needs []Permission
	for _, match := range entityMark.FindAllSubmatch(html, -1) {
		path := folder + string(match[1])
		if len(needs) < limit && !slices.ContainsFunc(needs, func(p Permission) bool { return p.Path == path }) {
			needs = append(needs, Need(path, "read"))
		}
	}
	if len(needs) == 0 {
		return html
	}
	labels := map[string]string{}
	for i, allowed := range c.CanEach(needs...) { // refused reads would fill the audit trail
		var e struct {
			Name    string
			Aliases []Alias
		}
		if allowed && c.Read(Path(needs[i].Path), nil, &e) == nil {
			labels[needs[i].Path] = EntityLabel(e.Name, e.Aliases)
		}
	}
	return entityMark.ReplaceAllFunc(html, func(mark []byte) []byte {
		if label, ok := labels[folder+string(entityMark.FindSubmatch(mark)[1])]; ok {
			return []byte(markup(`<span title="%s">`, Plain(label)) + shortText(label) + "</span>")
		}
		return mark
	})
}

// AliasLookup returns the body that looks up a label of the form METHOD:NAME. It is nil unless the user
// can see such a login method.
func (c *Context) AliasLookup(label string) map[string]string {
	method, name, _ := strings.Cut(label, ":")
	var mounts map[string]struct{ Accessor string }
	if name == "" || c.Read(Path("sys/auth"), nil, &mounts) != nil || mounts[method+"/"].Accessor == "" {
		return nil
	}
	return map[string]string{"alias_name": name, "alias_mount_accessor": mounts[method+"/"].Accessor}
}
