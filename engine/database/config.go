package database

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// config is the stored form of a connection.
type config struct {
	Plugin       string   `json:"plugin"`
	AllowedRoles []string `json:"allowed_roles,omitempty"`
	Rotation     []string `json:"rotation,omitempty"` // statements for rotate-root
	Unverified   bool     `json:"unverified,omitempty"`
	// Resets counts calls of reset/NAME. A change makes every node reconnect.
	Resets int    `json:"resets,omitempty"`
	Sealed []byte `json:"sealed"` // the encrypted account
	// UsernameTemplate, if set, replaces the default username format.
	UsernameTemplate string `json:"username_template,omitempty"`
	// PasswordPolicy, if set, names the policy that generates passwords.
	PasswordPolicy string `json:"password_policy,omitempty"`
	// Pending is the time of the last attempt at an unfinished root rotation, or 0.
	Pending token.Instant `json:"pending,omitempty"`
	// Generation numbers the databases that this connection has pointed to; see retiredConfig.
	Generation int `json:"place,omitempty"`
}

// account is the secret part of a config: the address and credentials of the database.
type account struct {
	Username string `json:"username,omitempty"`
	Password string `json:"password,omitempty"`
	// Next is the new password of an unfinished root rotation. While it is set, either Next or
	// Password may be the valid one.
	Next   string                     `json:"next,omitempty"`
	Values map[string]json.RawMessage `json:"values,omitempty"` // plugin-specific fields
	// Sent holds the non-string Values in the form that the client sent. Reads return that form,
	// because clients compare it with their own configuration.
	Sent map[string]json.RawMessage `json:"sent,omitempty"`
}

var configFields = engine.Fields{
	"plugin_name": engine.Text, "username": engine.Text, "password": engine.Text, "allowed_roles": engine.Strings, "root_rotation_statements": engine.Array,
	"verify_connection": engine.Boolean, "password_policy": engine.Text, "username_template": engine.Text,
}

// configFields returns the common fields and those of all plugins.
func (d *backend) configFields() engine.Fields {
	all := configFields
	for _, name := range d.pluginNames() {
		all = d.plugins[name].Fields().With(all)
	}
	return all
}

func (d *backend) pluginNames() []string { return slices.Sorted(maps.Keys(d.plugins)) }

// loadConfig loads and decrypts a connection. It fails if the connection does not exist.
func loadConfig(rq *engine.Request, name string) (*config, *account, error) {
	c := &config{}
	ok, err := rq.Storage.Load(configPrefix+name, c)
	if err != nil {
		return nil, nil, err
	}
	if !ok {
		return nil, nil, engine.Invalid("there is no connection %q: write %sconfig/%s first", name, rq.Mount.Path, name)
	}
	a, err := c.account(rq, name)
	return c, a, err
}

func (c *config) account(rq *engine.Request, name string) (*account, error) {
	a := &account{}
	plain, err := rq.Open(configPrefix+name, c.Sealed)
	if err == nil {
		err = json.Unmarshal(plain, a)
	}
	return a, err
}

func (c *config) save(rq *engine.Request, name string, a *account) error {
	plain, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("encoding connection %q: %w", name, err)
	}
	if c.Sealed, err = rq.Seal(configPrefix+name, plain); err != nil {
		return err
	}
	return rq.Storage.Save(configPrefix+name, c)
}

func (d *backend) readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if !existsIn(configPrefix)(rq) {
		return nil, engine.ErrNotFound
	}
	c, a, err := loadConfig(rq, rq.Text("name"))
	if err != nil {
		return nil, err
	}
	details, err := d.details(c, a)
	if err != nil {
		return nil, err
	}
	return &engine.Response{Data: map[string]any{
		"plugin_name": c.Plugin, "plugin_version": "", "allowed_roles": orEmpty(c.AllowedRoles), "connection_details": details, "password_policy": c.PasswordPolicy,
		"root_credentials_rotate_statements": orEmpty(c.Rotation), "verify_connection": !c.Unverified,
	}}, nil
}

// details returns the connection_details of a read response, without secrets.
func (d *backend) details(c *config, a *account) (map[string]any, error) {
	details := map[string]any{}
	if a.Username != "" {
		details["username"] = a.Username
	}
	if c.UsernameTemplate != "" {
		details["username_template"] = c.UsernameTemplate
	}
	p := d.plugins[c.Plugin]
	if p == nil {
		return details, nil
	}
	v, err := a.decode(p.Fields())
	if err != nil {
		return nil, err
	}
	for name, x := range v { // order: fills a map
		if text, ok := a.Sent[name]; ok {
			d := json.NewDecoder(bytes.NewReader(text))
			d.UseNumber()
			if err := d.Decode(&x); err != nil {
				return nil, fmt.Errorf("decoding the original value of field %s: %w", name, err)
			}
		}
		if x, ok := redact(x); ok {
			details[name] = x
		}
	}
	return details, nil
}

func orEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// redact prepares a value for a read response. It masks the password in a URL, and returns false
// for a private key, which must be omitted.
func redact(x any) (any, bool) {
	switch x := x.(type) {
	case time.Duration:
		return x.String(), true // Terraform cannot parse a number here
	case string:
		if u, err := url.Parse(x); err == nil {
			if password, ok := u.User.Password(); ok && password != "" && password != "{{password}}" {
				x = strings.Replace(x, ":"+rawPassword(x)+"@", ":*****@", 1)
			}
		}
		return x, !strings.Contains(x, "PRIVATE "+"KEY-----")
	}
	return x, true
}

// rawPassword returns the password of a URL without unescaping it.
func rawPassword(text string) string {
	_, rest, _ := strings.Cut(text, "://")
	host := strings.IndexAny(rest, "/?#")
	if host < 0 {
		host = len(rest)
	}
	user, _, _ := cutLast(rest[:host], "@")
	_, password, _ := strings.Cut(user, ":")
	return password
}

func cutLast(s, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

// writeConfig creates or updates a connection.
func (d *backend) writeConfig(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	c, a := &config{}, &account{}
	exists := existsIn(configPrefix)(rq)
	if exists {
		var err error
		if c, a, err = loadConfig(rq, name); err != nil {
			return nil, err
		}
	}
	stored, before := *c, a.databaseID(c)
	warnings, err := c.updateGenerators(rq)
	if err != nil {
		return nil, err
	}
	engine.Set(rq.Values, "plugin_name", &c.Plugin)
	engine.Set(rq.Values, "allowed_roles", &c.AllowedRoles)
	engine.Set(rq.Values, "root_rotation_statements", &c.Rotation)
	if rq.Has("verify_connection") {
		c.Unverified = !rq.Boolean("verify_connection")
	}
	engine.Set(rq.Values, "username", &a.Username)
	if rq.Has("password") {
		a.Password, a.Next, c.Pending = rq.Text("password"), "", 0
	}
	p := d.plugins[c.Plugin]
	if p == nil {
		return nil, engine.Invalid("plugin_name %q is not known: allowed are %s", c.Plugin, strings.Join(d.pluginNames(), ", "))
	}
	if err := a.updateValues(rq, p.Fields()); err != nil {
		return nil, err
	}
	warnings = append(warnings, d.ignoredFieldWarnings(rq, c.Plugin)...)
	// Verification has its own wait limit, so that requests stuck on a dead database cannot keep an
	// operator from correcting its address.
	if err := d.waitLimits.use(rq.Mount.UUID+"/"+name+"/config", name, func() error { return a.verify(ctx, p, !c.Unverified) }); err != nil {
		return nil, err
	}
	rs := &engine.Response{Warnings: warnings}
	moved := exists && before != a.databaseID(c)
	if moved {
		rs.Warnings = append(rs.Warnings, "users of existing leases will be dropped at the old address, and also at the new one if that fails")
		if err := stored.retire(rq, name); err != nil {
			return nil, err
		}
	}
	if moved || !exists {
		if err := a.assignGeneration(rq, name, c); err != nil {
			return nil, err
		}
	}
	return rs, c.save(rq, name, a)
}

// ignoredFieldWarnings warns about fields that belong to other plugins and are not stored.
func (d *backend) ignoredFieldWarnings(rq *engine.Request, plugin string) (warnings []string) {
	known := d.plugins[plugin].Fields().With(configFields)
	for _, name := range slices.Sorted(maps.Keys(rq.Values)) {
		if _, ok := known[name]; !ok && name != "name" {
			warnings = append(warnings, fmt.Sprintf("%s has no %s: the field is ignored", plugin, name))
		}
	}
	return warnings
}

// updateGenerators applies and validates password_policy and username_template.
func (c *config) updateGenerators(rq *engine.Request) (warnings []string, err error) {
	engine.Set(rq.Values, "password_policy", &c.PasswordPolicy)
	engine.Set(rq.Values, "username_template", &c.UsernameTemplate)
	if c.UsernameTemplate != "" {
		if err := checkTemplate(rq, c.UsernameTemplate); err != nil {
			return nil, err
		}
	}
	return c.checkPolicy(rq)
}

// updateValues applies the plugin-specific fields of the request.
func (a *account) updateValues(rq *engine.Request, fields engine.Fields) error {
	for name, kind := range fields { // order: fills a map
		x, ok := rq.Values[name]
		if !ok {
			continue
		}
		if err := putJSON(&a.Values, name, x); err != nil {
			return err
		}
		delete(a.Sent, name)
		if sent, ok := rq.Client.Sent[name]; ok && kind != engine.Text {
			if err := putJSON(&a.Sent, name, sent); err != nil {
				return err
			}
		}
	}
	return nil
}

func putJSON(into *map[string]json.RawMessage, name string, x any) error {
	text, err := json.Marshal(x)
	if err != nil {
		return fmt.Errorf("encoding %s: %w", name, err)
	}
	if *into == nil {
		*into = map[string]json.RawMessage{}
	}
	(*into)[name] = text
	return nil
}

// decode converts the stored plugin-specific fields to the Go types of engine.Values.
func (a *account) decode(fields engine.Fields) (engine.Values, error) {
	v := engine.Values{}
	for name, text := range a.Values { // order: fills a map
		k, ok := fields[name]
		if !ok {
			continue // left over from a previous plugin
		}
		x, err := decoders[k](text)
		if err != nil {
			return nil, fmt.Errorf("decoding stored field %s: %w", name, err)
		}
		v[name] = x
	}
	return v, nil
}

var decoders = map[engine.Kind]func([]byte) (any, error){
	engine.Text: decodeAs[string], engine.Integer: decodeAs[int64], engine.Boolean: decodeAs[bool], engine.Seconds: decodeAs[time.Duration], engine.SignedSeconds: decodeAs[time.Duration],
	engine.Strings: decodeAs[[]string], engine.Array: decodeAs[[]string], engine.Pairs: decodeAs[map[string]string], engine.Object: decodeAs[map[string]any],
}

func decodeAs[T any](text []byte) (any, error) {
	var x T
	err := json.Unmarshal(text, &x)
	return x, err
}

// connection returns the argument for Plugin.Open.
func (a *account) connection(p Plugin, password string) (*Connection, error) {
	v, err := a.decode(p.Fields())
	return &Connection{Username: a.Username, Password: password, Values: v}, err
}

// verify checks that the plugin accepts the settings and, if ping is set, that a login succeeds.
func (a *account) verify(ctx context.Context, p Plugin, ping bool) error {
	c, err := a.connection(p, a.Password)
	if err != nil {
		return err
	}
	db, err := p.Open(c)
	if err != nil {
		return err
	}
	defer db.Close()
	if !ping {
		return nil
	}
	return db.Ping(ctx)
}
