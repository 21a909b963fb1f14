package run

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// minDistinctToken is the length from which a token does not appear in other text by chance.
const minDistinctToken = 16

// certificateSettings name the credential of a login by certificate.
var certificateSettings = []string{"CLIENT_CERT", "CLIENT_KEY", "CLIENT_CERT_BYTES", "CLIENT_KEY_BYTES"}

// withheld is what the command must not get.
type withheld struct {
	secrets  map[string]string // by their description
	variable string            // that holds the credential of the login
	settings []string          // without their prefix
}

// environment returns the caller's variables with the job's settings, and with token in place of the
// caller's token.
func (j *Job) environment(env *process.Env, token string, w withheld) []string {
	var variables []string
	if env.Environ != nil {
		variables = env.Environ()
	}
	variables = slices.DeleteFunc(variables, func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		if _, replaced := j.Settings[settingName(name)]; replaced || settingName(name) == "TOKEN" ||
			name == w.variable || slices.Contains(w.settings, settingName(name)) {
			return true
		}
		for description, secret := range w.secrets {
			if revealsToken(name, value, secret) {
				j.Warn("the command does not get the variable %s, which contains %s", name, description)
				return true
			}
		}
		return false
	})
	for _, prefix := range process.VariablePrefixes {
		variables = append(variables, prefix+"TOKEN="+token)
	}
	for name, value := range j.Settings {
		if value == "" || slices.Contains(w.settings, name) {
			continue
		}
		for _, prefix := range process.VariablePrefixes {
			if prefix == "VAULT_" || env.Getenv(prefix+name) != "" { // all clients read Vault's names
				variables = append(variables, prefix+name+"="+value)
			}
		}
	}
	return variables
}

// settingName returns ADDR for VAULT_ADDR, and "" for a variable without one of Grove's prefixes.
func settingName(variable string) string {
	for _, prefix := range process.VariablePrefixes {
		if name, ok := strings.CutPrefix(variable, prefix); ok {
			return name
		}
	}
	return ""
}

// revealsToken reports whether a variable holds token. The token of a development server may be a word
// such as "root", which must not cost the command its HOME, PATH or USER.
func revealsToken(name, value, token string) bool {
	if len(token) >= minDistinctToken {
		return strings.Contains(value, token)
	}
	value = strings.TrimPrefix(strings.TrimSpace(value), "Bearer ")
	return token != "" && value == token && !strings.HasSuffix(name, "USER") && name != "LOGNAME"
}
