package database

import "strings"

// Fill splits statements at semicolons, drops empty ones and replaces each {{key}} with its value.
// It does not quote or escape: the statements supply the quotes, and the engine allows none in
// usernames and passwords.
func Fill(statements []string, values map[string]string) []string {
	var pairs, all []string
	for name, v := range values { // order: no placeholder is a part of another
		pairs = append(pairs, "{{"+name+"}}", v)
	}
	fill := strings.NewReplacer(pairs...)
	for _, s := range statements {
		for one := range strings.SplitSeq(s, ";") {
			if one = strings.TrimSpace(one); one != "" {
				all = append(all, fill.Replace(one))
			}
		}
	}
	return all
}
