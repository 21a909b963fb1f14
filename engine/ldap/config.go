package ldap

import (
	"context"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
)

// config is the stored configuration of a mount.
type config struct {
	engine.TokenParams
	Server serverConfig `json:"server"`
	Users  userConfig   `json:"users"`
	Groups groupConfig  `json:"groups"`
}

// serverConfig holds the connection settings.
type serverConfig struct {
	URL            string        `json:"url"` // comma-separated
	StartTLS       bool          `json:"starttls,omitempty"`
	Insecure       bool          `json:"insecure_tls,omitempty"`
	MinTLS         string        `json:"tls_min_version"`
	MaxTLS         string        `json:"tls_max_version"`
	CA             string        `json:"certificate,omitempty"`
	ClientCert     string        `json:"client_tls_cert,omitempty"`
	ClientKey      []byte        `json:"client_tls_key,omitempty"` // sealed
	ConnectTimeout time.Duration `json:"connection_timeout"`
	RequestTimeout time.Duration `json:"request_timeout"`
	Aliases        string        `json:"dereference_aliases"`
}

// userConfig holds the settings for finding users.
type userConfig struct {
	BindDN        string `json:"binddn,omitempty"`
	BindPass      []byte `json:"bindpass,omitempty"` // sealed
	Base          string `json:"userdn,omitempty"`
	Attr          string `json:"userattr"`
	Filter        string `json:"userfilter"`
	UPNDomain     string `json:"upndomain,omitempty"`
	Discover      bool   `json:"discoverdn,omitempty"`
	NameIsAlias   bool   `json:"username_as_alias,omitempty"`
	CaseSensitive bool   `json:"case_sensitive_names,omitempty"`
}

// groupConfig holds the settings for finding a user's groups.
type groupConfig struct {
	Base      string `json:"groupdn,omitempty"`
	Filter    string `json:"groupfilter"`
	Attr      string `json:"groupattr"`
	Anonymous bool   `json:"anonymous_group_search,omitempty"`
	PageSize  int64  `json:"max_page_size,omitempty"`
}

const (
	configKey          = "config"
	bindPassLabel      = "config/bindpass"
	clientKeyLabel     = "config/client_tls_key"
	defaultUserFilter  = "({{.UserAttr}}={{.Username}})"
	defaultGroupFilter = "(|(memberUid={{.Username}})(member={{.UserDN}})(uniqueMember={{.UserDN}}))"
)

const (
	defaultConnectTimeout = 30 * time.Second
	defaultRequestTimeout = 90 * time.Second
)

// defaultConfig returns Vault's default configuration.
func defaultConfig() *config {
	return &config{
		Server: serverConfig{
			URL: "ldap://127.0.0.1", MinTLS: "tls12", MaxTLS: "tls12", ConnectTimeout: defaultConnectTimeout,
			RequestTimeout: defaultRequestTimeout, Aliases: "never",
		},
		Users:  userConfig{Attr: "cn", Filter: defaultUserFilter},
		Groups: groupConfig{Filter: defaultGroupFilter, Attr: "cn"},
	}
}

// stringFields, boolFields and durationFields map parameter names to the fields that store them
// without conversion.
func (c *config) stringFields() map[string]*string {
	return map[string]*string{
		"url": &c.Server.URL, "tls_min_version": &c.Server.MinTLS, "tls_max_version": &c.Server.MaxTLS,
		"certificate": &c.Server.CA, "dereference_aliases": &c.Server.Aliases,
		"binddn": &c.Users.BindDN, "userdn": &c.Users.Base, "userattr": &c.Users.Attr, "userfilter": &c.Users.Filter,
		"upndomain": &c.Users.UPNDomain,
		"groupdn":   &c.Groups.Base, "groupfilter": &c.Groups.Filter, "groupattr": &c.Groups.Attr,
	}
}

func (c *config) boolFields() map[string]*bool {
	return map[string]*bool{
		"starttls": &c.Server.StartTLS, "insecure_tls": &c.Server.Insecure, "discoverdn": &c.Users.Discover,
		"username_as_alias":    &c.Users.NameIsAlias,
		"case_sensitive_names": &c.Users.CaseSensitive, "anonymous_group_search": &c.Groups.Anonymous,
	}
}

func (c *config) durationFields() map[string]*time.Duration {
	return map[string]*time.Duration{
		"connection_timeout": &c.Server.ConnectTimeout, "request_timeout": &c.Server.RequestTimeout,
	}
}

// fixedFields lists the Vault parameters for which Grove supports only one value, with the reason.
var fixedFields = map[string]struct {
	value bool
	why   string
}{
	"use_token_groups": {
		false,
		"groups are found with groupfilter; " +
			"(member:1.2.840.113556.1.4.1941:={{.UserDN}}) finds nested ones in Active Directory",
	},
	"use_pre111_group_cn_behavior": {false, "Grove would give groups other names, and with them other policies"},
}

// loadConfig returns the configuration, or nil if it has not been written.
func loadConfig(tx *engine.Tx) (*config, error) {
	return engine.LoadOrNil(tx, configKey, new(config))
}

// loadConfigOrDefault returns the configuration, or the defaults if it has not been written.
func loadConfigOrDefault(tx *engine.Tx) (*config, error) {
	c, err := loadConfig(tx)
	if err == nil && c == nil {
		c = defaultConfig()
	}
	return c, err
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfigOrDefault(rq.Storage)
	if err != nil {
		return nil, err
	}
	data := map[string]any{"max_page_size": c.Groups.PageSize, "deny_null_bind": true}
	for name, v := range c.stringFields() {
		data[name] = *v
	}
	for name, v := range c.boolFields() {
		data[name] = *v
	}
	for name, f := range fixedFields {
		data[name] = f.value
	}
	for name, v := range c.durationFields() {
		data[name] = engine.Whole(*v)
	}
	c.Show(data)
	return &engine.Response{Data: data, Warnings: c.warnings()}, nil
}

// writeConfig updates the fields that are present in the request.
func writeConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfigOrDefault(rq.Storage)
	if err != nil {
		return nil, err
	}
	for name, f := range fixedFields {
		if rq.Has(name) && rq.Boolean(name) != f.value {
			return nil, engine.Invalid("%s must be %t: %s", name, f.value, f.why)
		}
	}
	for name, to := range c.stringFields() {
		engine.Set(rq.Values, name, to)
	}
	for name, to := range c.boolFields() {
		engine.Set(rq.Values, name, to)
	}
	for name, to := range c.durationFields() {
		engine.Set(rq.Values, name, to)
	}
	engine.Set(rq.Values, "max_page_size", &c.Groups.PageSize)
	c.Server.URL, c.Users.Attr = strings.ToLower(c.Server.URL), strings.ToLower(c.Users.Attr)
	if err := c.applySecrets(rq); err != nil {
		return nil, err
	}
	if err := c.validate(); err != nil {
		return nil, err
	}
	if _, err := c.open(rq); err != nil {
		return nil, err
	}
	if err := c.Update(rq.Values); err != nil {
		return nil, err
	}
	advice := c.warnings()
	if rq.Has("deny_null_bind") && !rq.Boolean("deny_null_bind") { // Terraform's provider before 5.5 sends it unasked
		advice = append(advice, "deny_null_bind=false has no effect: a login with an empty password is always refused")
	}
	return &engine.Response{Advice: advice}, rq.Storage.Save(configKey, c)
}

// applySecrets applies the bind password and the client key pair. It seals the password and the
// key.
func (c *config) applySecrets(rq *engine.Request) error {
	engine.Set(rq.Values, "client_tls_cert", &c.Server.ClientCert)
	for name, to := range map[string]*[]byte{bindPassLabel: &c.Users.BindPass, clientKeyLabel: &c.Server.ClientKey} {
		field := strings.TrimPrefix(name, "config/")
		if !rq.Has(field) {
			continue
		}
		*to = nil
		if text := rq.Text(field); text != "" {
			var err error
			if *to, err = rq.Seal(name, []byte(text)); err != nil {
				return err
			}
		}
	}
	if (c.Server.ClientCert == "") != (len(c.Server.ClientKey) == 0) {
		return engine.Invalid("both client_tls_cert and client_tls_key must be set")
	}
	return nil
}

// validate checks the URLs, the search options and the filter templates.
func (c *config) validate() error {
	if _, err := parseURLs(c.Server.URL); err != nil {
		return engine.Invalid("url: %v", err)
	}
	if _, ok := derefModes[c.Server.Aliases]; !ok {
		return engine.Invalid("dereference_aliases must be never, finding, searching or always, not %q",
			c.Server.Aliases)
	}
	if c.Groups.PageSize < -1 || c.Groups.PageSize > maxPage { // -1 is the default of Terraform's provider
		return engine.Invalid("max_page_size must be at most %d, or 0 or -1 for no paging", maxPage)
	}
	if err := checkFilter(c.userFilter("x")); err != nil {
		return engine.Invalid("invalid userfilter: %v", err)
	}
	if err := checkFilter(c.groupFilter("cn=x", "x")); err != nil {
		return engine.Invalid("invalid groupfilter: %v", err)
	}
	return nil
}

// warnings describes the settings that are valid but unsafe.
func (c *config) warnings() (all []string) {
	urls, _ := parseURLs(c.Server.URL) // validated when the configuration was written
	for _, u := range urls {
		if !u.secure && !c.Server.StartTLS {
			all = append(all, "passwords are sent in clear text: use ldaps:// or starttls")
			break
		}
	}
	if c.Server.Insecure {
		all = append(all,
			"insecure_tls: an attacker between this server and the directory can read passwords and log in as any user")
	}
	if f := c.Users.Filter; f != "" && !strings.Contains(f, ".UserAttr") &&
		!strings.Contains(strings.ToLower(f), c.Users.Attr) {
		all = append(all,
			"userfilter configured does not consider userattr and may result in colliding entity aliases on logins")
	}
	return all
}
