package configtext

import (
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
)

// Word processors and web pages put these characters in the place of quotes and spaces.
const (
	doubleQuotes  = "“”„‟«»″＂"
	singleQuotes  = "‘’‚‛‹›′"
	noBreakSpaces = "\u00a0\u2007\u202f"
)

// stray is a character that is no syntax, but stands in its place.
type stray struct {
	offset  int
	message string
	// illegal is true if no valid text has the character there. Otherwise it may be meant as content.
	illegal bool
}

// Explain returns a *parser.PosError that names the first stray character of a text, or err if there is
// none. err is the reason why the text was refused.
func Explain(text string, err error) error {
	// An ASCII character is illegal only on the parser's word, because the scanner knows no JSON.
	withASCII := !IsJSON(text) && strings.Contains(err.Error(), "illegal char")
	for s := range strays(text, withASCII) {
		if !s.illegal {
			s.message += " (" + strings.Join(strings.Fields(err.Error()), " ") + ")"
		}
		return &parser.PosError{Pos: Position(text, s.offset), Err: errors.New(s.message)}
	}
	return err
}

// strayWarnings names the first stray character of a valid text that joins two strings or two heredocs.
func strayWarnings(text string) []string {
	for s := range strays(text, false) {
		if !s.illegal {
			return []string{fmt.Sprintf("%v: %s", Position(text, s.offset), s.message)}
		}
	}
	return nil
}

// strays iterates over the stray characters of text.
func strays(text string, withASCII bool) iter.Seq[stray] {
	return func(yield func(stray) bool) {
		if !withASCII && utf8.RuneCountInString(text) == len(text) {
			return
		}
		for t := range tokens(text) {
			var s stray
			switch t.Type {
			case token.ILLEGAL:
				s = illegalCharacter(t, withASCII)
			case token.STRING:
				s = falseEndOfString(text, t)
			case token.HEREDOC:
				s = falseEndOfHeredoc(t)
			}
			if s.message != "" && !yield(s) {
				return
			}
		}
	}
}

// tokens iterates over the tokens of HCL, whose strings and comments include those of JSON.
func tokens(text string) iter.Seq[token.Token] {
	sc := scanner.New([]byte(text))
	sc.Error = func(token.Pos, string) {} // the caller's parser reports them
	next := func() (t token.Token) {
		defer func() {
			if recover() != nil { // the scanner panics on some texts
				t.Type = token.EOF
			}
		}()
		return sc.Scan()
	}
	return func(yield func(token.Token) bool) {
		for t := next(); t.Type != token.EOF && yield(t); t = next() {
		}
	}
}

func illegalCharacter(t token.Token, withASCII bool) stray {
	r, _ := utf8.DecodeRuneInString(t.Text)
	if r < utf8.RuneSelf && !withASCII {
		return stray{}
	}
	message := describe(r) + " is not allowed here"
	switch {
	case strings.ContainsRune(doubleQuotes+singleQuotes+"'", r):
		message += `: write "`
	case unicode.IsSpace(r):
		message += ": write a plain space"
	case r == '`':
		message += ": remove the code fence of Markdown"
	}
	return stray{offset: t.Pos.Offset, message: message, illegal: true}
}

// falseEndOfString finds a typographic quote where a string was meant to end.
func falseEndOfString(text string, t token.Token) stray {
	at := -1
	if len(t.Text) < 2 || !strings.HasSuffix(t.Text, `"`) { // an earlier string of the line may have taken the quote
		start := strings.LastIndexByte(text[:t.Pos.Offset], '\n') + 1
		if i := strings.IndexAny(text[start:t.Pos.Offset+len(t.Text)], doubleQuotes); i >= 0 {
			at = start + i
		}
	} else if i := strings.IndexAny(t.Text, doubleQuotes); i >= 0 {
		// The first quote of the string closes a quotation, and syntax follows.
		rest, closes := strings.CutPrefix(t.Text[i:], "”")
		if closes && strings.IndexAny(strings.TrimSpace(rest), ",=:{}]") == 0 {
			at = t.Pos.Offset + i
		}
	}
	if at < 0 {
		return stray{}
	}
	r, _ := utf8.DecodeRuneInString(text[at:])
	return stray{offset: at, message: describe(r) + ` does not end a string: write "`}
}

// falseEndOfHeredoc finds a no-break space beside a marker of a heredoc.
func falseEndOfHeredoc(t token.Token) stray {
	offset, marker := t.Pos.Offset, ""
	for line := range strings.Lines(t.Text) {
		word := strings.TrimSpace(line)
		if offset == t.Pos.Offset {
			word = strings.TrimLeft(word, "<-")
			marker = word
		}
		if i := strings.IndexAny(line, noBreakSpaces); i >= 0 && word == marker {
			r, _ := utf8.DecodeRuneInString(line[i:])
			return stray{offset: offset + i, message: describe(r) + " hides the marker of a heredoc: remove it"}
		}
		offset += len(line)
	}
	return stray{}
}

func describe(r rune) string {
	switch {
	case strings.ContainsRune(doubleQuotes+singleQuotes, r):
		return fmt.Sprintf("the typographic quote %c (%U)", r, r)
	case strings.ContainsRune(noBreakSpaces, r):
		return fmt.Sprintf("the no-break space (%U)", r)
	}
	return fmt.Sprintf("%q (%U)", r, r)
}
