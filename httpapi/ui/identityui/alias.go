package identityui

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// loginMethods returns the choices for a new alias. Without the permission to list them, there are
// none, and the form asks for an accessor.
func loginMethods(c *page.Context) (methods []alias) {
	var mounts map[string]struct{ Accessor string }
	if c.Read(page.Path("sys/auth"), nil, &mounts) != nil {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		methods = append(methods, alias{MountPath: "auth/" + path, MountAccessor: mounts[path].Accessor})
	}
	return methods
}

// addAlias gives o the alias of the form. It refuses that of another object, which the API would
// move.
func (k kind) addAlias(c *page.Context, o *object) error {
	name, accessor := strings.TrimSpace(c.Form("name")), strings.TrimSpace(c.Form("method"))
	if name == "" || accessor == "" {
		return page.Errorf(http.StatusBadRequest, "An alias needs a login method and a name.")
	}
	other, err := k.lookUp(c, map[string]string{"alias_name": name, "alias_mount_accessor": accessor})
	switch {
	case err != nil:
		return err
	case other.ID != "" && other.ID != o.ID && k == entities:
		return page.Errorf(http.StatusConflict,
			"This account belongs to %s. Merge that entity into this one, which also takes its tokens along.",
			other.Label())
	case other.ID != "" && other.ID != o.ID:
		return page.Errorf(http.StatusConflict, "The group %s is linked to this name already.", other.Label())
	}
	return c.Write(page.Path(k.aliasPath()), map[string]string{
		"canonical_id": o.ID, "mount_accessor": accessor, "name": name,
	}, nil)
}

func (k kind) removeAlias(c *page.Context, id string) error {
	return c.Delete(page.Path(k.aliasPath()+"/id", id))
}
