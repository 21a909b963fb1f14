package postgresql

import (
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

var (
	// token matches a line comment, a string with escapes, a plain string, a quoted name, a word, or one character.
	// A doubled quote in the plain forms reads as two tokens.
	token       = lazyregexp.New(`(?s)^(?:--[^\r\n]*|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|[\pL_][\pL\d_$]*|.)`)
	dollarQuote = lazyregexp.New(`^\$(?:[\pL_][\pL\d_]*)?\$`)
)

// splitStatements divides sql at the semicolons outside of quotes and comments.
func splitStatements(sql string) (statements []string) {
	start := 0
	for at := 0; at < len(sql); at += tokenLength(sql[at:]) {
		if sql[at] == ';' {
			statements = append(statements, sql[start:at])
			start = at + 1
		}
	}
	return append(statements, sql[start:])
}

func tokenLength(sql string) int {
	if quote := dollarQuote.FindString(sql); quote != "" {
		_, rest, _ := strings.Cut(sql[len(quote):], quote)
		return len(sql) - len(rest)
	}
	if strings.HasPrefix(sql, "/*") {
		return commentLength(sql)
	}
	return len(token.FindString(sql))
}

// commentLength returns the length of the block comment with which sql starts. Such comments nest.
func commentLength(sql string) int {
	at := len("/*")
	for depth := 1; depth > 0 && at < len(sql); {
		switch {
		case strings.HasPrefix(sql[at:], "*/"):
			at += len("*/")
			depth--
		case strings.HasPrefix(sql[at:], "/*"):
			at += len("/*")
			depth++
		default:
			at++
		}
	}
	return at
}
