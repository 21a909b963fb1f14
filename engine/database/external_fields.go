package database

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
)

// unsupportedFields ask Vault Enterprise for work that no plugin does, so they are not passed on.
var unsupportedFields = []string{
	"rotation_period", "rotation_schedule", "rotation_window", "disable_automated_rotation",
	"skip_static_role_import_rotation", "self_managed",
}

// updateExternalValues stores every field of the request that the engine does not use itself. A field that a
// built-in plugin has too is stored in that plugin's form, so that a connection can change between the two.
func (d *backend) updateExternalValues(rq *engine.Request, a *account) (warnings []string, err error) {
	own, shared := connectionSchema.Kinds(), d.configSchema().Kinds()
	maps.DeleteFunc(shared, func(name string, _ engine.Kind) bool { return own[name] != 0 })
	if err := a.updateValues(rq, shared); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(rq.Client.Sent)) {
		switch sent := rq.Client.Sent[name]; {
		case name == "name" || own[name] != 0:
		case sent == nil:
			delete(a.Values, name)
			delete(a.Sent, name)
		case slices.Contains(unsupportedFields, name):
			warnings = append(warnings, fmt.Sprintf("Grove has no %s for connections: the field is ignored", name))
		case shared[name] == 0:
			if err := putJSON(&a.Values, name, sent); err != nil {
				return nil, err
			}
		}
	}
	return warnings, nil
}

// sentValues returns all plugin-specific fields in the form that the client sent.
func (a *account) sentValues() (engine.Values, error) {
	v := engine.Values{}
	for name, text := range a.Values { // order: fills a map
		if sent, ok := a.Sent[name]; ok {
			text = sent
		}
		var x any
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&x); err != nil {
			return nil, fmt.Errorf("decoding stored field %s: %w", name, err)
		}
		v[name] = x
	}
	return v, nil
}

// words splits a name such as "api_key" or "apiKey" into words in lower case.
func words(name string) []string {
	var b strings.Builder
	var previous rune
	for _, c := range name {
		if unicode.IsUpper(c) && unicode.IsLower(previous) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(c))
		previous = c
	}
	return strings.FieldsFunc(b.String(), func(c rune) bool { return !unicode.IsLetter(c) })
}

var (
	secretWords   = []string{"secret", "private", "pem"}
	secretEndings = []string{"password", "passwd", "passphrase", "pass", "pwd", "token", "key", "credential", "credentials", "json"}
)

// isSecretField guesses from its name whether a field is secret. The protocol does not say.
func isSecretField(name string) bool {
	all := words(name)
	if len(all) == 0 || name == "public_key" {
		return false
	}
	return slices.ContainsFunc(all, func(word string) bool { return slices.Contains(secretWords, word) }) ||
		slices.ContainsFunc(secretEndings, func(ending string) bool { return strings.HasSuffix(all[len(all)-1], ending) })
}

// redactFields prepares the fields of an external plugin for a read response.
func redactFields(fields map[string]any) map[string]any {
	shown := map[string]any{}
	for name, x := range fields { // order: fills a map
		if x, ok := withoutSecrets(x); ok && !isSecretField(name) {
			shown[name] = x
		}
	}
	return shown
}

// withoutSecrets is redact for a value of any depth.
func withoutSecrets(x any) (any, bool) {
	switch x := x.(type) {
	case map[string]any:
		return redactFields(x), true
	case []any:
		shown := []any{}
		for _, inner := range x {
			if inner, ok := withoutSecrets(inner); ok {
				shown = append(shown, inner)
			}
		}
		return shown, true
	}
	return redact(x)
}

// secretsIn returns the texts of secret fields, and the passwords inside of connection strings.
func secretsIn(fields map[string]any) (secrets []string) {
	for name, x := range fields { // order: the caller sorts
		switch x := x.(type) {
		case map[string]any:
			secrets = append(secrets, secretsIn(x)...)
		case string:
			if isSecretField(name) {
				secrets = append(secrets, x)
			} else if _, password := cutPassword(x); password != "" {
				secrets = append(secrets, password)
			}
		}
	}
	return secrets
}

// addressFields are those in which common plugins keep the address of their server, apart from
// connection_url, host and port.
var addressFields = []string{"url", "hosts", "address", "addresses", "endpoint", "server", "project_id"}

// otherAddresses returns the values of addressFields. It is empty for the fields of the built-in plugins.
func (a *account) otherAddresses() (text string) {
	for _, name := range addressFields {
		if value, ok := a.Values[name]; ok {
			var plain string
			if json.Unmarshal(value, &plain) != nil {
				plain = string(value)
			}
			text += " " + maskPasswords(plain)
		}
	}
	return text
}
