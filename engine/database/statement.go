package database

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
)

// DecodeStatements returns the SQL in the statements of a role or connection. Each element is SQL,
// a JSON array of SQL texts, or either of them in base64. split, unless it is nil, divides an
// element that is plain SQL.
//
// Blank statements are dropped, so an empty result selects the default statements of a plugin.
// Running a blank revocation would report success and leave the user in the database.
func DecodeStatements(statements []string, split func(sql string) []string) []string {
	var all []string
	for _, s := range statements {
		s = trimStatement(s)
		if plain, err := base64.StdEncoding.DecodeString(s); err == nil && isText(plain) {
			s = trimStatement(string(plain))
		}
		var parts []string
		if json.Unmarshal([]byte(s), &parts) != nil {
			if parts = []string{s}; split != nil && !isBlank(s) {
				parts = split(s)
			}
		}
		for _, part := range parts {
			if !isBlank(part) {
				all = append(all, trimStatement(part))
			}
		}
	}
	return all
}

// isPadding reports whether c is white space, or the byte-order mark of a file saved on Windows.
func isPadding(c rune) bool { return unicode.IsSpace(c) || c == '\ufeff' }

func trimStatement(s string) string { return strings.TrimFunc(s, isPadding) }

// isText tells decoded SQL from the bytes that a keyword such as ROLLBACK gives as base64.
func isText(b []byte) bool {
	return utf8.Valid(b) &&
		!strings.ContainsFunc(string(b), func(c rune) bool { return unicode.IsControl(c) && !unicode.IsSpace(c) })
}

// isBlank reports whether sql has only white space, semicolons and comments, in PostgreSQL, where
// comments nest, or in MySQL, where they do not.
func isBlank(sql string) bool { return hasOnlyComments(sql, true) || hasOnlyComments(sql, false) }

// hasOnlyComments is isBlank for one kind of comments. MySQL runs the content of /*! … */ and
// MariaDB that of /*M! … */, so these are no comments.
func hasOnlyComments(sql string, nested bool) bool {
	for {
		sql = strings.TrimLeftFunc(sql, func(c rune) bool { return c == ';' || isPadding(c) })
		switch {
		case sql == "":
			return true
		case strings.HasPrefix(sql, "--"), sql[0] == '#':
			end := strings.IndexAny(sql, "\r\n")
			if end < 0 {
				return true
			}
			sql = sql[end:]
		case strings.HasPrefix(sql, "/*") && !strings.HasPrefix(sql, "/*!") && !strings.HasPrefix(sql, "/*M!"):
			var closed bool
			if sql, closed = skipComment(sql, nested); !closed {
				return false // the database reports the syntax error
			}
		default:
			return false
		}
	}
}

// skipComment returns the text after the block comment with which sql starts.
func skipComment(sql string, nested bool) (rest string, closed bool) {
	depth := 1
	for rest = sql[2:]; rest != "" && depth > 0; {
		switch {
		case strings.HasPrefix(rest, "*/"):
			rest, depth = rest[2:], depth-1
		case nested && strings.HasPrefix(rest, "/*"):
			rest, depth = rest[2:], depth+1
		default:
			rest = rest[1:]
		}
	}
	return rest, depth == 0
}

// Fill replaces each {{key}} in decoded statements with its value. It does not quote or escape: the
// statements supply the quotes, and the engine allows none in usernames and passwords.
func Fill(statements []string, values map[string]string) []string {
	var pairs []string
	for name, v := range values { // order: no placeholder is a part of another
		pairs = append(pairs, "{{"+name+"}}", v)
	}
	fill := strings.NewReplacer(pairs...)
	filled := make([]string, len(statements))
	for i, s := range statements {
		filled[i] = fill.Replace(s)
	}
	return filled
}

// maxFilled limits the bytes that Fill inserts. A long name in many placeholders would multiply.
const maxFilled = 1 << 20

// CheckFill refuses statements that would grow too much in Fill.
func CheckFill(statements []string, values map[string]string) error {
	inserted := 0
	for name, v := range values { // order: a sum
		for _, s := range statements {
			inserted += strings.Count(s, "{{"+name+"}}") * len(v)
		}
	}
	if inserted > maxFilled {
		return engine.Invalid("the placeholders of the statements stand for %d bytes, at most %d are allowed",
			inserted, maxFilled)
	}
	return nil
}

// CheckRotation refuses decoded rotation statements that cannot set the new password. Grove would
// otherwise store a password that the database has never seen.
func CheckRotation(statements []string) error {
	if len(statements) > 0 && !mentions(statements, "{{password}}") {
		return engine.Invalid("the rotation statements do not contain {{password}}, so they cannot set a password: " +
			"add it, or remove the statements to use the built-in ones")
	}
	return nil
}

// revocationWarnings warns of revocation statements that cannot drop the user of a lease.
func revocationWarnings(statements []string) []string {
	sql := DecodeStatements(statements, nil)
	if len(sql) == 0 || mentions(sql, "{{name}}") || mentions(sql, "{{username}}") {
		return nil
	}
	return []string{
		"revocation_statements do not contain {{name}}, so users will stay in the database after their leases: " +
			"add it, or remove the statements to use the built-in ones",
	}
}

func mentions(statements []string, placeholder string) bool {
	return slices.ContainsFunc(statements, func(s string) bool { return strings.Contains(s, placeholder) })
}
