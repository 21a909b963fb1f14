package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// externalPlugin is a Plugin of the catalog, which runs in a process of its own.
type externalPlugin struct {
	runner *plugin.Runner
	binary plugin.Binary
}

// Fields returns the only field that the engine interprets. The plugin gets all others as they were sent.
func (*externalPlugin) Fields() engine.Group {
	return engine.Group{Fields: []engine.Field{{Name: "connection_url", Kind: engine.Text}}}
}

func (*externalPlugin) MaxUsernameLength() int { return 256 }
func (p *externalPlugin) UsernameLength() int  { return p.nameRule().length }

// nameRule adapts default usernames to a database. The protocol does not tell its limits.
type nameRule struct {
	word   string // in the name or the command of the plugin
	length int
	fold   func(string) string // if set, hyphens and dots become underscores too
}

// nameRules lists the databases whose usual statements do not quote names, or that allow only short ones.
var nameRules = []nameRule{
	{"cassandra", 32, strings.ToLower}, {"influxdb", 32, strings.ToLower},
	{"hana", 32, strings.ToUpper}, {"oracle", 30, strings.ToUpper}, {"snowflake", 32, strings.ToUpper},
}

func (p *externalPlugin) nameRule() nameRule {
	names := words(p.binary.Name + " " + p.binary.Command)
	if i := slices.IndexFunc(nameRules, func(r nameRule) bool { return slices.Contains(names, r.word) }); i >= 0 {
		return nameRules[i]
	}
	return nameRule{length: 32} // MySQL's limit
}

func (r nameRule) apply(name string) string {
	if r.fold == nil {
		return name
	}
	return r.fold(strings.NewReplacer("-", "_", ".", "_").Replace(name))
}

// generationOf returns a number that changes when the connections of p need a new process.
func generationOf(p Plugin) uint64 {
	if external, ok := p.(*externalPlugin); ok {
		return external.binary.Generation
	}
	return 0
}

func (p *externalPlugin) Open(c *Connection) (Database, error) {
	fields := map[string]any{}
	maps.Copy(fields, c.Values)
	if c.Username != "" {
		fields["username"] = c.Username
	}
	if c.Password != "" {
		fields["password"] = c.Password
	}
	// The engine stores a user's name before the user exists. If the plugin takes that name, no crash loses the user.
	fields["username_template"] = "{{.DisplayName}}"
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, fmt.Errorf("encoding a connection: %w", err)
	}
	client, err := p.runner.DatabaseClient(p.binary, text)
	if err != nil {
		return nil, engine.Invalid("%v", err)
	}
	return &externalDatabase{
		client: client, plugin: p.binary.Name, secrets: secretsIn(fields), pinging: make(chan struct{}, 1),
	}, nil
}

// externalDatabase is a Database behind an externalPlugin.
type externalDatabase struct {
	client  *plugin.DatabaseClient
	plugin  string
	secrets []string // of the connection, to remove from errors
	pinging chan struct{}
	working atomic.Bool // a login has succeeded, and no call has failed since
}

// Ping logs in only at first and after a failure. The protocol has no call that checks an open connection.
func (db *externalDatabase) Ping(ctx context.Context) error {
	if !db.working.Load() {
		select {
		case db.pinging <- struct{}{}: // a burst of requests makes one login
			defer func() { <-db.pinging }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if db.working.Load() {
		return db.client.Start(ctx)
	}
	err := db.explain(db.client.Verify(ctx, true))
	db.working.Store(err == nil)
	return err
}

// validate lets the plugin check the fields, without a login.
func (db *externalDatabase) validate(ctx context.Context) error {
	return db.explain(db.client.Verify(ctx, false))
}

func (db *externalDatabase) Create(ctx context.Context, u User, statements []string) error {
	name, err := db.client.CreateUser(ctx, plugin.NewUser{
		DisplayName: u.Name, Role: u.issuance.user.Role, Password: u.Password, Expires: u.Expires,
		Statements: withoutBlanks(statements), Rollback: withoutBlanks(u.issuance.role.Rollback),
	})
	if err != nil || name == u.Name {
		return db.explain(err, u.Password)
	}
	if name == "" {
		return engine.Invalid("plugin %s has not named its new user: look for one that resembles %q, and drop it",
			db.plugin, u.Name)
	}
	// No lease knows this user yet, so these steps outlast the request.
	ctx = context.WithoutCancel(ctx)
	if err = u.issuance.rename(ctx, name); err == nil {
		return nil
	}
	ctx, cancel := remote.Background.Start(ctx)
	defer cancel()
	outcome := "The user was dropped"
	if err := db.Drop(ctx, name, u.issuance.role.Revocation); err != nil {
		outcome = fmt.Sprintf("Drop that user yourself, because Grove could not (%v)", err)
	}
	return engine.Invalid("plugin %s has named a user %.256q, and its lease cannot store that name: %v. %s",
		db.plugin, name, err, outcome)
}

func (db *externalDatabase) Renew(ctx context.Context, name string, until time.Time, statements []string) error {
	return db.explain(db.client.SetExpiry(ctx, name, until, withoutBlanks(statements)))
}

func (db *externalDatabase) Drop(ctx context.Context, name string, statements []string) error {
	err := db.client.DeleteUser(ctx, name, withoutBlanks(statements))
	if refusal, ok := errors.AsType[*plugin.Refusal](err); ok && saysMissing(refusal.Text, name) {
		return nil
	}
	return db.explain(err)
}

// saysMissing recognizes the error for a user that does not exist. The words must follow the name directly:
// the same words about a database or a table would leave the user in place.
func saysMissing(text, name string) bool {
	pattern := `(?i)` + regexp.QuoteMeta(name) + `['"\x60]? (does not exist|doesn't exist|(was )?not found)`
	missing, _ := regexp.MatchString(pattern, text)
	return missing
}

func (db *externalDatabase) SetPassword(ctx context.Context, name, password string, statements []string) error {
	if err := CheckRotation(DecodeStatements(statements, nil)); err != nil {
		return err
	}
	return db.explain(db.client.SetPassword(ctx, name, password, withoutBlanks(statements)), password)
}

func (db *externalDatabase) Close() error {
	db.client.Close()
	return nil
}

// withoutBlanks leaves the decoding of statements to the plugin. It drops blank ones, which a plugin would run
// in the place of its defaults, and report as a success.
func withoutBlanks(statements []string) (kept []string) {
	for _, s := range statements {
		if len(DecodeStatements([]string{s}, nil)) > 0 {
			kept = append(kept, trimStatement(s))
		}
	}
	return kept
}

// networkFailure matches the texts of Go's network errors. The protocol gives errors no kind.
var networkFailure = lazyregexp.New(
	`connection (refused|reset)|no such host|no route to host|network is unreachable|i/o timeout|deadline exceeded|broken pipe|\bEOF\b`)

// explain converts the result of a call to the errors of Database, and removes passwords from it.
func (db *externalDatabase) explain(err error, passwords ...string) error {
	if err != nil {
		db.working.Store(false)
	}
	refusal, ok := errors.AsType[*plugin.Refusal](err)
	if !ok {
		return err
	}
	text := refusal.Text
	secrets := slices.Concat(passwords, db.secrets)
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	for _, s := range secrets {
		if s != "" {
			text = strings.NewReplacer(s, engine.Mask, url.PathEscape(s), engine.Mask, url.QueryEscape(s), engine.Mask).Replace(text)
		}
	}
	if networkFailure.MatchString(refusal.Text) {
		return engine.Unreachable("plugin %s cannot reach the database: %.1000s", db.plugin, text)
	}
	return engine.Invalid("plugin %s: %.1000s", db.plugin, text)
}
