package holderui

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// credentialKind is a kind of secret that the roles of a type of mount issue.
type credentialKind struct {
	Key, Label string
	Help       string
	mountType  string
	names      nameFamily // below the mount
}

var (
	secretIDs = &credentialKind{
		"secret-id", "AppRole secret ID",
		"An application logs in with the role ID and this secret ID. Other secret IDs stay valid.",
		"approle", nameFamily{"role", "role/", "secret-id", "update"},
	}
	staticPasswords = &credentialKind{
		"static", "Database password",
		"The present password of a shared database user. It works until Grove rotates it.",
		"database", nameFamily{"static-roles", "static-creds/", "", "read"},
	}
	credentialKinds = []*credentialKind{secretIDs, {
		"database", "Database user",
		"Grove creates a database user for you, and drops it when its lease or your token ends.",
		"database", nameFamily{"roles", "creds/", "", "read"},
	}, staticPasswords}
)

// credential is a secret that the user may ask for.
type credential struct {
	Kind  *credentialKind
	Mount string
	Role  string // "" if the user has to type it
}

func (cr credential) names() nameFamily {
	f := cr.Kind.names
	f.list, f.prefix = cr.Mount+f.list, cr.Mount+f.prefix
	return f
}

// URL returns the address of the page that issues the credential.
func (cr credential) URL() string {
	return page.URL(credentialsURL+"/new", "kind", cr.Kind.Key, "mount", cr.Mount, "role", cr.Role)
}

// credentialSources returns the kinds of each mount that the user sees, without roles.
func credentialSources(c *page.Context) (sources []credential) {
	for _, m := range c.Access().Mounts {
		for _, kind := range credentialKinds {
			if kind.mountType == m.Type {
				sources = append(sources, credential{Kind: kind, Mount: m.Path})
			}
		}
	}
	return sources
}

func hasCredentials(c *page.Context) bool {
	return slices.ContainsFunc(credentialSources(c), func(cr credential) bool { return cr.names().isOffered(c) })
}

func offeredCredentials(c *page.Context) (offered []credential) {
	for _, source := range credentialSources(c) {
		if len(offered) >= maxOffers { // further mounts are offered without their roles
			if source.names().isOffered(c) {
				offered = append(offered, source)
			}
			continue
		}
		roles, unlisted := source.names().usableNames(c)
		if unlisted {
			roles = append(roles, "")
		}
		for _, source.Role = range roles {
			offered = append(offered, source)
		}
	}
	return offered
}

func showCredentials(c *page.Context) error {
	return c.Render(page.View{
		Template: "credentials", Title: "Credentials", Data: offeredCredentials(c), Assets: styles,
	})
}

// findCredential returns the credential that the address names.
func findCredential(c *page.Context) (credential, error) {
	for _, cr := range credentialSources(c) {
		if cr.Kind.Key == c.Query("kind") && cr.Mount == c.Query("mount") {
			cr.Role = cmp.Or(c.Query("role"), strings.TrimSpace(c.Form("role")))
			return cr, nil
		}
	}
	return credential{}, page.Errorf(http.StatusNotFound, "No mount that your token may use issues such credentials.")
}

// credentialForm is the dot of credential.html.
type credentialForm struct {
	Credential credential
	AsksRole   bool
	Terms      []page.Fact // empty if the user may not read the role
	Err        error
}

func confirmCredential(c *page.Context, cr credential) error {
	return cr.renderForm(c, nil)
}

func (cr credential) renderForm(c *page.Context, failure error) error {
	f := credentialForm{Credential: cr, AsksRole: c.Query("role") == "", Err: failure}
	if role := page.Path(cr.names().list, cr.Role); !f.AsksRole && c.Can(page.Need(role.String(), "read")) {
		var terms roleTerms
		if err := c.Read(role, nil, &terms); err != nil {
			return err
		}
		f.Terms = terms.facts()
	}
	return c.Render(page.View{
		Template: "credential", Title: cr.Kind.Label, Data: f, Status: page.Status(failure), Assets: styles,
		Crumbs: []page.Crumb{{Label: "Credentials", URL: credentialsURL}},
	})
}

// roleTerms holds the fields of the roles of all kinds that describe the rights of a credential.
type roleTerms struct {
	Policies     []string `json:"token_policies"`
	SecretIDTTL  int64    `json:"secret_id_ttl"`
	SecretIDUses int64    `json:"secret_id_num_uses"`
	Database     string   `json:"db_name"`
	Statements   []string `json:"creation_statements"`
	TTL          int64    `json:"default_ttl"`
	Username     string   `json:"username"`
}

func (t roleTerms) facts() []page.Fact {
	return presentFacts(
		page.Fact{Label: "Policies of its logins", Text: strings.Join(t.Policies, ", ")},
		page.Fact{Label: "Lifetime", Text: optionalSeconds(cmp.Or(t.SecretIDTTL, t.TTL))},
		page.Fact{Label: "Logins", Text: optionalNumber(t.SecretIDUses)},
		page.Fact{Label: "Database", Text: t.Database},
		page.Fact{Label: "User", Text: t.Username},
		page.Fact{Label: "Created with", Text: strings.Join(strings.Fields(strings.Join(t.Statements, " ")), " ")},
	)
}

// issuedCredential is the response that issues a credential of any kind.
type issuedCredential struct {
	LeaseSeconds int64 `json:"lease_duration"`
	Data         struct {
		SecretID           string `json:"secret_id"`
		SecretIDAccessor   string `json:"secret_id_accessor"`
		SecretIDTTL        int64  `json:"secret_id_ttl"`
		Username, Password string
		TTL                int64
	}
}

func issueCredential(c *page.Context, cr credential) error {
	call := page.Call{Method: http.MethodGet, Path: cr.names().path(cr.Role)}
	if cr.Kind == secretIDs {
		call.Method = http.MethodPost
	}
	rs, err := c.Call(call)
	if err != nil {
		return cr.renderForm(c, err)
	}
	var issued issuedCredential
	if err := json.Unmarshal(rs.Body, &issued); err != nil {
		return err
	}
	if issued.LeaseSeconds > 0 && c.Session.Issued {
		rs.Warnings = append(rs.Warnings,
			"These credentials belong to your session. They end when the session expires or you sign out.")
	}
	d := issued.Data
	values := []page.SecretValue{
		{Label: "Role ID", Value: cr.roleID(c)}, {Label: "Secret ID", Value: d.SecretID},
		{Label: "Username", Value: d.Username}, {Label: "Password", Value: d.Password},
	}
	return c.RenderSecret(page.Secret{
		Title: cr.Kind.Label + " of " + cr.Role, Warnings: rs.Warnings, Next: credentialsURL,
		Repeatable: cr.Kind == staticPasswords,
		Values:     slices.DeleteFunc(values, func(v page.SecretValue) bool { return v.Value == "" }),
		Facts: presentFacts(
			page.Fact{Label: "Accessor", Text: d.SecretIDAccessor},
			page.Fact{Label: "Valid for", Text: optionalSeconds(cmp.Or(issued.LeaseSeconds, d.SecretIDTTL, d.TTL))},
		),
	})
}

// roleID returns the ID of an AppRole, or "" if there is none that the user may read.
func (cr credential) roleID(c *page.Context) string {
	var role struct {
		ID string `json:"role_id"`
	}
	path := page.Path(cr.names().prefix, cr.Role, "role-id")
	if cr.Kind != secretIDs || !c.Can(page.Need(path.String(), "read")) || c.Read(path, nil, &role) != nil {
		return ""
	}
	return role.ID
}

func presentFacts(facts ...page.Fact) []page.Fact {
	return slices.DeleteFunc(facts, func(f page.Fact) bool { return f.Text == "" })
}

func optionalSeconds(n int64) string {
	if n == 0 {
		return ""
	}
	return seconds(n)
}

func optionalNumber(n int64) string {
	if n == 0 {
		return ""
	}
	return page.Number(n)
}
