package page

import (
	"cmp"
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/wire"
)

const entityFolder = "identity/entity/id/"

var (
	entityID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	// entityMark matches the results of entityText that nameEntities replaces. Escaped text cannot.
	entityMark = regexp.MustCompile(`<bdi data-entity="([^"]+)" class="short">[^<]*</bdi>`)
)

// entityText shows an entity of which a page knows the ID, and perhaps the name. The name may be an ID too.
func entityText(id, name string) template.HTML {
	const mark = `<bdi data-entity="%s" class="short">%s</bdi>`
	switch text := cmp.Or(name, id); {
	case text == "":
		return ""
	case (wire.IsGeneratedEntityName(text) || entityID.MatchString(text)) && entityID.MatchString(cmp.Or(id, text)):
		return markup(mark, cmp.Or(id, text), cmp.Or(id, text))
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
	limit := maxLabels
	if c.Session.Metered {
		limit = maxMeteredLabels
	}
	var needs []Permission
	for _, match := range entityMark.FindAllSubmatch(html, -1) {
		path := entityFolder + string(match[1])
		if len(needs) < limit && !slices.ContainsFunc(needs, func(p Permission) bool { return p.Path == path }) {
			needs = append(needs, Need(path, "read"))
		}
	}
	if len(needs) == 0 {
		return html
	}
	labels := map[string]string{}
	for i, allowed := range c.CanEach(needs...) { // refused reads would fill the audit trail
		if allowed {
			labels[needs[i].Path] = c.readEntityLabel(needs[i].Path)
		}
	}
	return entityMark.ReplaceAllFunc(html, func(mark []byte) []byte {
		if label := labels[entityFolder+string(entityMark.FindSubmatch(mark)[1])]; label != "" {
			return []byte(markup(`<span title="%s">`, Plain(label)) + shortText(label) + "</span>")
		}
		return mark
	})
}

// readEntityLabel returns "" if the entity at a path cannot be read.
func (c *Context) readEntityLabel(path string) string {
	var e struct {
		Name    string
		Aliases []wire.Alias
	}
	if c.Read(Path(path), nil, &e) != nil {
		return ""
	}
	return wire.EntityLabel(e.Name, e.Aliases)
}

// ownLabel returns the label of the user's token. It reads the entity unless a budget would pay for that.
func (c *Context) ownLabel(self *wire.TokenData) string {
	owner, path := "", entityFolder+self.EntityID
	if self.EntityID != "" && self.Budget == nil && c.Can(Need(path, "read")) {
		owner = c.readEntityLabel(path)
	}
	return self.Label(owner)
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
