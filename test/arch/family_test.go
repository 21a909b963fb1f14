package arch

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// sharedByPages are the packages below httpapi/ui that are not a family of pages.
var sharedByPages = []string{"authenticator", "catalog", "form", "internal", "page"}

// family returns the family of routes or pages that a folder belongs to, or "".
func family(dir string) string {
	rest, inside := strings.CutPrefix(dir, "httpapi/")
	parts := strings.Split(strings.TrimPrefix(rest, "internal/"), "/")
	switch name := parts[0]; {
	case !inside:
	case strings.HasSuffix(name, "api"), name == "mounts", name == "keyimport":
		return name
	case name == "ui" && len(parts) > 1 && !slices.Contains(sharedByPages, parts[1]):
		return path.Join(name, parts[1])
	}
	return ""
}

// mayImportFamily reports whether a folder may import a family other than its own. Only the packages
// that assemble families do, and the clients of the API, which take its types and paths.
func mayImportFamily(from, target string) bool {
	switch {
	case !strings.HasPrefix(from, "httpapi/"), from == "httpapi/ui":
		return true
	case strings.HasPrefix(target, "ui/"):
		return false
	}
	return from == "httpapi/extauthz" || strings.HasPrefix(family(from), "ui/")
}

var familyRule = rule{
	name: "families stand side by side",
	check: func(f *file) []string {
		if f.isTest() {
			return nil
		}
		var found []string
		for imported, at := range f.imports() { // order: findings only
			target := family(strings.TrimPrefix(imported, module+"/"))
			if target != "" && target != family(f.dir()) && !mayImportFamily(f.dir(), target) {
				found = append(found, fmt.Sprintf("%s:%d: move what %s needs of %s to a package below httpapi/internal",
					f.path, at, f.dir(), target))
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/ownerapi/a.go", `import "` + module + `/httpapi/searchapi"`},
		{"httpapi/sysapi/a.go", `import "` + module + `/httpapi/mounts"`},
		{"httpapi/tokenapi/a.go", `import "` + module + `/httpapi/internal/switchapi"`},
		{"httpapi/internal/paging/a.go", `import "` + module + `/httpapi/sysapi"`},
		{"httpapi/ui/tokenui/a.go", `import "` + module + `/httpapi/ui/settings"`},
		{"httpapi/ui/form/a.go", `import "` + module + `/httpapi/ui/settings"`},
	},
	good: []snippet{
		{"httpapi/a.go", `import "` + module + `/httpapi/sysapi"`},
		{"httpapi/sysapi/a.go", `import "` + module + `/httpapi/internal/paging"`},
		{"httpapi/ui/a.go", `import "` + module + `/httpapi/ui/settings"`},
		{"httpapi/ui/settings/a.go", `import "` + module + `/httpapi/gatewayapi"`},
		{"httpapi/ui/settings/a.go", `import "` + module + `/httpapi/ui/form"`},
	},
}
