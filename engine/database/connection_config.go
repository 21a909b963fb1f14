package database

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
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
	// Later has the encrypted accounts that a restore has replaced, until the next save; see keepRootPasswords.
	Later [][]byte `json:"later,omitempty"`
	// External is true if Plugin and PluginVersion name a registration in the catalog, and not a built-in plugin.
	External      bool   `json:"external,omitempty"`
	PluginVersion string `json:"plugin_version,omitempty"`
	// MissingRights is the result of RightsChecker at the last write, for the diagnosis.
	MissingRights []string `json:"missing_rights,omitempty"`
	// ForgottenHomes has the Home.Instance of each server that revocations no longer wait for.
	ForgottenHomes []string `json:"forgotten_homes,omitempty"`
	// Successors has the instances that ran when a home was forgotten. Any of them may be that home after a restart.
	Successors map[string][]string `json:"successors,omitempty"`
}

func (d *backend) pluginNames() []string { return slices.Sorted(maps.Keys(d.plugins)) }

// loadConfig loads and decrypts a connection. It fails if the connection does not exist.
func loadConfig(rq *engine.Request, name string) (*config, *account, error) {
	c, err := engine.LoadOrNil(rq.Storage, configPrefix+name, &config{})
	if c == nil {
		return nil, nil, cmp.Or(err,
			engine.Invalid("there is no connection %q: write %sconfig/%s first", name, rq.Mount.Path, name))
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
	if err == nil {
		err = a.addCandidates(rq, name, c)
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
	c.Later = nil
	return rq.Storage.Save(configPrefix+name, c)
}

func (d *backend) readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if _, exists := rq.Storage.Find(configPrefix + nameOf(rq)); !exists {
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
		"plugin_name": c.Plugin, "plugin_version": c.PluginVersion, "allowed_roles": engine.OrEmpty(c.AllowedRoles),
		"connection_details": details, "password_policy": c.PasswordPolicy,
		"root_credentials_rotate_statements": engine.OrEmpty(c.Rotation), "verify_connection": !c.Unverified,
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
	if c.External {
		v, err := a.sentValues()
		maps.Copy(details, redactFields(v))
		return details, err
	}
	p := d.plugins[c.Plugin]
	if p == nil {
		return details, nil
	}
	v, err := a.decode(p.Fields().Kinds())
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

// redact prepares a value for a read response. It masks the password in a URL, and returns false
// for a private key, which must be omitted.
func redact(x any) (any, bool) {
	switch x := x.(type) {
	case time.Duration:
		return x.String(), true // Terraform cannot parse a number here
	case string:
		x = maskPasswords(x)
		return x, !strings.Contains(x, "PRIVATE "+"KEY-----")
	}
	return x, true
}

// writeConfig creates or updates a connection.
func (d *backend) writeConfig(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	c, a := &config{}, &account{}
	_, exists := rq.Storage.Find(configPrefix + name)
	if exists {
		var err error
		if c, a, err = loadConfig(rq, name); err != nil {
			return nil, err
		}
	}
	stored, before := *c, a.databaseID(c)
	replaced := a.loginReplacedBy(rq, c)
	warnings, err := d.updateConfig(ctx, rq, c, a)
	if err != nil {
		return nil, err
	}
	p, err := d.pluginOf(rq, name, c)
	if err != nil {
		return nil, err
	}
	if err := a.checkSettings(rq.Outside, p); err != nil {
		return nil, err
	}
	if err := d.checkConnectionStatements(rq, c, &stored); err != nil {
		return nil, err
	}
	staticUsers, err := staticUsersOf(rq, name)
	if err != nil {
		return nil, err
	}
	verify := func() (err error) {
		if replaced != nil {
			if err := replaced.checkSuccessor(ctx, rq.Outside, p, c, a); err != nil {
				return err
			}
		}
		if len(a.Candidates) > 0 && !c.Unverified {
			err = a.chooseCandidate(ctx, rq.Outside, p)
		} else {
			err = a.verify(ctx, rq.Outside, p, !c.Unverified)
		}
		if !hasLoggedIn(err) {
			return blameConnection(err)
		}
		if err != nil { // a connection may be prepared before a promotion
			warnings = append(warnings, err.Error())
		}
		if c.MissingRights = nil; !c.Unverified && !c.External {
			c.MissingRights = a.missingRights(ctx, rq.Outside, p, staticUsers)
		}
		return nil
	}
	// Verification has its own gate, so that requests stuck on a dead database cannot keep an
	// operator from correcting its address.
	if err := rq.Outside.Call(ctx, gateOf(rq.Mount.UUID+"/"+name+"/config", name), verify); err != nil {
		return nil, err
	}
	// A stored connection gets only warnings, so that it can follow its database.
	if !exists && len(c.MissingRights) > 0 {
		return nil, engine.Invalid("%s. Correct that, or skip this check with verify_connection=false",
			strings.Join(c.MissingRights, ". "))
	}
	rs := &engine.Response{Warnings: append(warnings, c.MissingRights...), UsedAllFields: c.External}
	moved := exists && before != a.databaseID(c)
	if moved {
		rs.Warnings = append(rs.Warnings,
			"users of existing leases will be dropped at the old address and at the new one")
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

// blameConnection turns the 503 of a failed verification into a 400, as in Vault. The address in the request is
// the likely cause, and clients take a 503 for a sealed server.
func blameConnection(err error) error {
	if refusal, ok := errors.AsType[*fsm.Error](err); ok && refusal.Code == fsm.Unavailable {
		return engine.Invalid("error verifying connection: %v", err)
	}
	return err
}

// updateConfig applies the fields of the request to c and a, and returns warnings.
func (d *backend) updateConfig(ctx context.Context, rq *engine.Request, c *config, a *account) ([]string, error) {
	warnings, err := c.updateGenerators(rq)
	if err != nil {
		return nil, err
	}
	more, err := d.choosePlugin(ctx, rq, c)
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, more...)
	engine.Set(rq.Values, "allowed_roles", &c.AllowedRoles)
	engine.Set(rq.Values, "root_rotation_statements", &c.Rotation)
	if rq.Has("verify_connection") {
		c.Unverified = !rq.Boolean("verify_connection")
	}
	engine.Set(rq.Values, "username", &a.Username)
	if rq.Has("password") {
		a.Password, a.Next, a.Candidates, c.Pending = rq.Text("password"), "", nil, 0
		a.Supplied = passwordDigest(a.Password)
	} else if rq.Has("username") {
		a.Candidates = slices.DeleteFunc(a.Candidates, func(login candidate) bool { return login.Username != a.Username })
	}
	if c.External {
		more, err := d.updateExternalValues(rq, a)
		return append(warnings, more...), err
	}
	p, err := d.pluginOf(rq, nameOf(rq), c)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkDSNPassword(rq), a.updateValues(rq, p.Fields().Kinds())); err != nil {
		return nil, err
	}
	return append(warnings, d.ignoredFieldWarnings(rq, c.Plugin)...), nil
}

// ignoredFieldWarnings warns about fields that belong to other plugins and are not stored.
func (d *backend) ignoredFieldWarnings(rq *engine.Request, plugin string) (warnings []string) {
	known := d.plugins[plugin].Fields().Kinds().With(connectionSchema.Kinds())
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
