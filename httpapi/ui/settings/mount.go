package settings

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	schemaPath = "sys/grove/schema"
	tokenMount = "token" // the name and type of the token store, which cannot be disabled
	tuneTab    = "tune"
)

// mount is a login method or a lease engine.
type mount struct {
	Name, Type, Description string
	Tabs                    []*collection
	CanDisable              bool
	external                bool // a plugin serves it, even if a built-in type has the same name
}

// table holds the data of mounts or audit devices, by their path without the final slash.
type table map[string]map[string]any

// readTable returns the area's mounts or devices. A token that may not list all mounts gets those
// that it may use; complete is then false.
func (a *area) readTable(c *page.Context) (entries table, complete bool, err error) {
	var listed table
	err = c.Read(a.tablePath(), nil, &listed)
	complete = err == nil
	if page.Status(err) == http.StatusForbidden && a != auditDevices {
		var visible struct{ Auth, Secret table }
		err = c.Read(page.Path("sys/internal/ui/mounts"), nil, &visible)
		if listed = visible.Auth; a == secretsEngines {
			listed = visible.Secret
		}
	}
	entries = table{}
	for path, data := range listed {
		if data["type"] != "system" && data["type"] != "cubbyhole" && data["type"] != "identity" { // built in
			entries[strings.TrimSuffix(path, "/")] = data
		}
	}
	return entries, complete, err
}

// findCollection returns the collection that the URL selects.
func (a *area) findCollection(c *page.Context) (*collection, error) {
	if a.schema != nil {
		return &collection{Area: a, Schema: a.schema, path: a.tablePath()}, nil
	}
	if a == auditDevices || a != tokenRoles && c.Query("mount") == "" {
		col := &collection{Area: a, path: a.tablePath(), nestedNames: true}
		return col, c.Read(page.Path(schemaPath, a.table), nil, &col.Schema)
	}
	m, err := a.findMount(c)
	if err != nil {
		return nil, err
	}
	if err := a.addTabs(c, m); err != nil {
		return nil, err
	}
	tab := c.Query("tab")
	i := slices.IndexFunc(m.Tabs, func(col *collection) bool { return tab == "" || col.Tab == tab })
	if i < 0 {
		return nil, page.Errorf(http.StatusNotFound, "This mount has no tab %q.", tab)
	}
	return m.Tabs[i], nil
}

func (a *area) findMount(c *page.Context) (*mount, error) {
	if a == tokenRoles {
		return &mount{Name: tokenMount, Type: tokenMount}, nil
	}
	entries, _, err := a.readTable(c)
	if err != nil {
		return nil, err
	}
	m := &mount{Name: c.Query("mount")}
	data := entries[m.Name]
	if data == nil {
		return nil, page.Errorf(http.StatusNotFound, "Nothing that your token may use is enabled at %s%s/.",
			a.prefix, m.Name)
	}
	m.Type, _ = data["type"].(string)
	m.external = data["deprecation_status"] == nil && m.Type != tokenMount
	m.Description, _ = data["description"].(string)
	m.CanDisable = m.Type != tokenMount && c.Can(a.tableNeed(a.tablePath().JoinNested(m.Name), "delete"))
	return m, nil
}

// addTabs adds a collection for each schema of the mount's type.
func (a *area) addTabs(c *page.Context, m *mount) error {
	var schemas sysapi.TypeSchemas
	kind := m.Type
	if m.external {
		kind = "plugin"
	}
	if err := c.Read(page.Path(schemaPath, a.table, kind), nil, &schemas); err != nil {
		return err
	}
	for _, p := range schemas.Paths {
		tab, variable, named := strings.Cut(p.Pattern, "/{")
		m.Tabs = append(m.Tabs, &collection{
			Area: a, Mount: m, Tab: tab, Schema: p.Schema, Single: !named,
			path: a.mountPath(m).JoinNested(tab), nestedNames: strings.HasSuffix(variable, "...}"),
		})
	}
	m.Tabs = append(m.Tabs, &collection{
		Area: a, Mount: m, Tab: tuneTab, Schema: schemas.Tune, Single: true,
		path: a.tablePath().JoinNested(m.Name).Join(tuneTab),
	})
	return nil
}

func (a *area) mountPath(m *mount) page.APIPath { return page.Path(a.prefix).JoinNested(m.Name) }
