package tokenui

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// filterBox is the input field for a filter.
type filterBox struct {
	Text  string
	Error *filterError // nil if the text is valid
	// TakesText is set on the pages that only read, which also search for a plain text.
	TakesText bool
}

// filterError is the parser's message with the filter cut around the wrong part. All three parts
// are empty if the error has no position.
type filterError struct {
	Message              string
	Before, Wrong, After string
}

// newFilterBox does not parse the text. The API does, after it has checked the user's token.
func newFilterBox(text string) filterBox { return filterBox{Text: strings.TrimSpace(text)} }

// refuse marks the part of the text that a message of the API refers to.
func (b *filterBox) refuse(err error) {
	b.Error = &filterError{Message: err.Error()}
	if at := locateError(b.Text, err.Error()); at != nil {
		b.Error.Before, b.Error.Wrong, b.Error.After = b.Text[:at[0]], b.Text[at[0]:at[1]], b.Text[at[1]:]
	}
}

func isInvalidFilter(err error) bool {
	return page.Status(err) == http.StatusBadRequest && strings.HasPrefix(err.Error(), "invalid filter: ")
}

// Placeholder returns the text of the empty field.
func (b filterBox) Placeholder() string {
	if b.TakesText {
		return `A name, an owner, a token, or a filter such as meta.team == "ci"`
	}
	return `A token, or a filter such as meta.team == "ci"`
}

// status returns the HTTP status of a page with the box.
func (b filterBox) status() int {
	if b.Error != nil {
		return http.StatusBadRequest
	}
	return http.StatusOK
}

// Fields returns the fields of the language in JSON, for completion.
func (filterBox) Fields() (string, error) {
	text, err := json.Marshal(filter.Fields())
	return string(text), err
}

var (
	// filterWord matches a string, a name, an operator or another character.
	filterWord = lazyregexp.New(`"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|[\pL\w./:+-]+|[=!<>]+|\S`)

	errorAtCharacter = lazyregexp.New(`^syntax error at character (\d+)`)
	errorAtWord      = lazyregexp.New(`^(?:unknown field|value|the field) ("(?:[^"\\]|\\.)*"|\w+)`)
)

// locateError returns the start and end of the bytes that a message of filter.Parse refers to, or
// nil. The parser names a character, a field or a value.
func locateError(text, message string) []int {
	message = strings.TrimPrefix(message, "invalid filter: ")
	if m := errorAtCharacter.FindStringSubmatch(message); m != nil {
		position, _ := strconv.Atoi(m[1])
		offset := len(string([]rune(text)[:position-1]))
		return findWord(text, func(_ string, end int) bool { return end > offset })
	}
	if m := errorAtWord.FindStringSubmatch(message); m != nil {
		return findWord(text, func(word string, _ int) bool { return unquote(word) == unquote(m[1]) })
	}
	switch {
	case strings.HasPrefix(message, "syntax error at the end"):
		return []int{len(text), len(text)}
	case strings.HasSuffix(message, "no closing quote"):
		return findWord(text, func(word string, _ int) bool { return word == `"` || word == "`" })
	case message == "unmatched parenthesis":
		return findUnmatchedParenthesis(text)
	}
	return nil
}

func findWord(text string, matches func(word string, end int) bool) []int {
	words := filterWord.FindAllStringIndex(text, -1)
	if i := slices.IndexFunc(words, func(at []int) bool { return matches(text[at[0]:at[1]], at[1]) }); i >= 0 {
		return words[i]
	}
	return nil
}

func findUnmatchedParenthesis(text string) []int {
	open := [][]int{nil}
	for _, at := range filterWord.FindAllStringIndex(text, -1) {
		switch word := text[at[0]:at[1]]; {
		case word == "(":
			open = append(open, at)
		case word == ")" && len(open) == 1:
			return at
		case word == ")":
			open = open[:len(open)-1]
		}
	}
	return open[len(open)-1]
}

func unquote(word string) string {
	if value, err := strconv.Unquote(word); err == nil {
		return value
	}
	return word
}
