package database

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// account is the secret part of a config: the address and credentials of the database.
type account struct {
	Username string `json:"username,omitempty"`
	Password string `json:"password,omitempty"`
	// Supplied is the passwordDigest of the last password that a client has written. Any other password
	// counts as generated, also that of a release that has not recorded this.
	Supplied string `json:"supplied,omitempty"`
	// Next is the new password of an unfinished root rotation. While it is set, either Next or
	// Password may be the valid one.
	Next   string                     `json:"next,omitempty"`
	Values map[string]json.RawMessage `json:"values,omitempty"` // plugin-specific fields
	// Sent holds the non-string Values in the form that the client sent. Reads return that form,
	// because clients compare it with their own configuration.
	Sent map[string]json.RawMessage `json:"sent,omitempty"`
	// Candidates replace Username and Password after a restore, until the database has accepted one.
	Candidates []candidate `json:"candidates,omitempty"`
}

// updateValues applies the plugin-specific fields of the request.
func (a *account) updateValues(rq *engine.Request, fields engine.Fields) error {
	for name, kind := range fields { // order: fills a map
		x, ok := rq.Values[name]
		if !ok {
			continue
		}
		if text, _ := x.(string); strings.Contains(text, engine.Mask) {
			if a.readsAs(name, text) {
				continue // the client writes back what it has read
			}
			if _, password := cutPassword(text); password == engine.Mask {
				return engine.Invalid("%s has %s in place of its password: write the password, or {{password}}",
					name, engine.Mask)
			}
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

// readsAs reports whether a read shows the stored field as text.
func (a *account) readsAs(name, text string) bool {
	var stored string
	return json.Unmarshal(a.Values[name], &stored) == nil && maskPasswords(stored) == text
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
	engine.Text: decodeAs[string], engine.Integer: decodeAs[int64], engine.Boolean: decodeAs[bool],
	engine.Seconds: decodeAs[time.Duration], engine.SignedSeconds: decodeAs[time.Duration],
	engine.Strings: decodeAs[[]string], engine.Array: decodeAs[[]string], engine.Pairs: decodeAs[map[string]string],
	engine.Object: decodeAs[map[string]any],
}

func decodeAs[T any](text []byte) (any, error) {
	var x T
	err := json.Unmarshal(text, &x)
	return x, err
}

// connection returns the argument for Plugin.Open.
func (a *account) connection(outside *remote.Outside, p Plugin, password string) (c *Connection, err error) {
	c = &Connection{Username: a.Username, Password: password, Outside: outside}
	if _, external := p.(*externalPlugin); external {
		c.Values, err = a.sentValues()
	} else {
		c.Values, err = a.decode(p.Fields().Kinds())
	}
	return c, err
}

// checkSettings asks a SettingsChecker.
func (a *account) checkSettings(outside *remote.Outside, p Plugin) error {
	checker, ok := p.(SettingsChecker)
	if !ok {
		return nil
	}
	c, err := a.connection(outside, p, a.Password)
	if err != nil {
		return err
	}
	return checker.CheckSettings(c)
}

// verify checks that the plugin accepts the settings and, if ping is set, that a login succeeds.
func (a *account) verify(ctx context.Context, outside *remote.Outside, p Plugin, ping bool) error {
	c, err := a.connection(outside, p, a.Password)
	if err != nil {
		return err
	}
	db, err := p.Open(c)
	if err != nil {
		return err
	}
	defer db.Close()
	if ping {
		return db.Ping(ctx)
	}
	if external, ok := db.(*externalDatabase); ok {
		return external.validate(ctx)
	}
	return nil
}

// serverID identifies the server of a connection, regardless of the database.
func (a *account) serverID(c *config) string {
	host, _, _ := strings.Cut(a.address(), "/")
	return fmt.Sprintf("%s %s %s %s", c.Plugin, host, a.Values["host"], a.Values["port"]) + a.otherAddresses()
}

// databaseID identifies the server and database of a connection.
func (a *account) databaseID(c *config) string {
	return fmt.Sprintf("%s %s %s %s", c.Plugin, a.address(), a.Values["host"], a.Values["port"]) + a.otherAddresses()
}

// address returns the host and database from connection_url, without credentials and options.
func (a *account) address() string {
	var url string
	_ = json.Unmarshal(a.Values["connection_url"], &url) // not every plugin has one
	_, rest, isURL := strings.Cut(url, "://")
	if !isURL {
		rest = strings.TrimSpace(tlsKeyword.ReplaceAllString(url, ""))
	}
	rest = rest[strings.LastIndex(rest, "@")+1:] // without the user and the password
	if id, _, _ := strings.Cut(rest, "?"); strings.Trim(id, "/") != "" {
		return id
	}
	return rest // the host is among the options
}
