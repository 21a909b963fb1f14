package run

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Variable is an environment variable whose value is a field of a secret.
type Variable struct{ Name, Path, Field string }

// WholeSecret sets a variable for each field of a secret. The writer of the secret chooses these names, so
// checkFieldName limits them.
type WholeSecret struct{ Prefix, Path string }

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// ParseVariables parses texts of the form NAME=PATH#FIELD. The last # ends the path.
func ParseVariables(texts []string) ([]Variable, error) {
	var variables []Variable
	for _, text := range texts {
		name, source, _ := strings.Cut(text, "=")
		end := strings.LastIndexByte(source, '#')
		switch {
		case end <= 0 || end == len(source)-1:
			return nil, fmt.Errorf("%q: want NAME=PATH#FIELD, for example API_KEY=secret/shop#key", text)
		case !variableName.MatchString(name):
			return nil, fmt.Errorf("%q: a name has only letters, digits and _, and does not start with a digit", text)
		case settingName(name) == "TOKEN":
			return nil, fmt.Errorf("%q: %s holds the command's token, so choose another name", text, name)
		case slices.ContainsFunc(variables, func(v Variable) bool { return v.Name == name }):
			return nil, fmt.Errorf("%q: %s is set twice", text, name)
		case source[end-1] == '/': // an unset variable in secret/shop/$NAME must not select the secret "shop"
			return nil, fmt.Errorf("%q: the path ends in a slash: name a secret, not a folder", text)
		}
		variables = append(variables, Variable{name, source[:end], source[end+1:]})
	}
	return variables, nil
}

// ParseWholeSecrets parses texts of the form PATH or PREFIX=PATH.
func ParseWholeSecrets(texts []string) ([]WholeSecret, error) {
	var secrets []WholeSecret
	for _, text := range texts {
		prefix, path, hasPrefix := strings.Cut(text, "=")
		if !hasPrefix {
			prefix, path = "", text
		}
		switch {
		case strings.TrimSpace(path) == "":
			return nil, fmt.Errorf("%q: want PATH or PREFIX=PATH, for example SHOP_=secret/shop", text)
		case prefix != "" && !variableName.MatchString(prefix):
			return nil, fmt.Errorf("%q: a prefix has only letters, digits and _, and does not start with a digit", text)
		case strings.HasSuffix(path, "/"):
			return nil, fmt.Errorf("%q: the path ends in a slash: name a secret, not a folder", text)
		}
		secrets = append(secrets, WholeSecret{prefix, path})
	}
	return secrets, nil
}
