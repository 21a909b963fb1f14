package signin

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// The browser remembers the method of its last sign-in.
const (
	methodCookie         = "grove_method"
	methodCookieLifetime = 365 * 24 * time.Hour
)

// method is a way to sign in.
type method struct {
	Mount             string // below auth/, without the trailing slash
	Type, Description string
}

var tokenMethod = method{Mount: "token", Type: "token"}

// field is an input of the form, and a field of the login request.
type field struct {
	Name, Label, Hint, Autocomplete string
	Secret, Optional                bool
}

var (
	passwordFields = []field{
		{Name: "username", Label: "Username", Autocomplete: "username"},
		{Name: "password", Label: "Password", Autocomplete: "current-password", Secret: true},
	}
	optionalRole = field{Name: "role", Label: "Role", Hint: "Leave it empty for the default role.", Optional: true}
)

// fieldsByType lists the types of methods that the form supports.
var fieldsByType = map[string][]field{
	"token": {{
		Name: "token", Label: "Token", Hint: "You see only what the policies of this token allow.", Secret: true,
	}},
	"userpass": passwordFields,
	"ldap":     passwordFields,
	"oidc":     {optionalRole},
	"jwt": {
		optionalRole,
		{
			Name: "jwt", Label: "JWT", Hint: "Leave it empty to sign in at the OpenID provider.",
			Secret: true, Optional: true,
		},
	},
	"github": {{Name: "token", Label: "GitHub token", Secret: true}},
	"approle": {
		{Name: "role_id", Label: "Role ID", Secret: true},
		{Name: "secret_id", Label: "Secret ID", Secret: true, Optional: true},
	},
	"kubernetes": {{Name: "role", Label: "Role"}, {Name: "jwt", Label: "Service account token", Secret: true}},
	"cert": {{
		Name: "name", Label: "Role",
		Hint: "Leave it empty for any role that accepts your browser's certificate.", Optional: true,
	}},
}

// Fields returns the inputs of the method's form.
func (m method) Fields() []field { return fieldsByType[m.Type] }

func (m method) supportsOIDC() bool { return m.Type == "oidc" || m.Type == "jwt" }

func (m method) path(segments ...string) page.APIPath {
	return page.Path("auth").JoinNested(m.Mount).Join(segments...)
}

// publicMethods returns the publicly listed methods by name, followed by tokenMethod.
func publicMethods(c *page.Context) (methods []method, err error) {
	if c.Node.Standby() {
		return []method{tokenMethod}, nil // a standby serves no logins
	}
	var mounts struct{ Auth map[string]method }
	if err := c.Read(page.Path("sys/internal/ui/mounts"), nil, &mounts); err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(mounts.Auth)) {
		if m := mounts.Auth[path]; m.Fields() != nil && m.Type != tokenMethod.Type {
			m.Mount = strings.TrimSuffix(path, "/")
			methods = append(methods, m)
		}
	}
	return append(methods, tokenMethod), nil
}

// selectMethod returns the method that the request names. An empty form starts with the method of
// the last sign-in; credentials never go to a method that the request does not name.
func selectMethod(c *page.Context, methods []method) (method, error) {
	indexOf := func(mount string) int {
		return slices.IndexFunc(methods, func(m method) bool { return m.Mount == mount })
	}
	mount := cmp.Or(c.Request.PathValue("mount"), c.Query("with"))
	if mount == "" && !c.Posted() {
		c.Cookies.Get(methodCookie, &mount)
		return methods[max(0, indexOf(mount))], nil
	}
	if i := indexOf(cmp.Or(mount, tokenMethod.Mount)); i >= 0 {
		return methods[i], nil
	}
	return tokenMethod, page.Errorf(http.StatusNotFound, "This login method does not exist or is not listed publicly.")
}
