package tokenui

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
)

// filterBox is the input field for a filter.
type filterBox struct {
	Text  string
	Error *filterError // nil if the text is valid
}

// filterError is the parser's message with the filter cut around the wrong part. All three parts
// are empty if the error has no position.
type filterError struct {
	Message              string
	Before, Wrong, After string
}

func newFilterBox(text string) filterBox {
	box := filterBox{Text: strings.TrimSpace(text)}
	if _, err := filter.Parse(box.Text); err != nil {
		box.Error = &filterError{Message: err.Error()}
		if at := locateError(box.Text, err.Error()); at != nil {
			box.Error.Before, box.Error.Wrong, box.Error.After = box.Text[:at[0]], box.Text[at[0]:at[1]], box.Text[at[1]:]
		}
	}
	return box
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
	filterWord = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|[\pL\w./:+-]+|[=!<>]+|\S`)

	errorAtCharacter = regexp.MustCompile(`^syntax error at character (\d+)`)
	errorAtWord      = regexp.MustCompile(`^(?:unknown field|value|the field) ("(?:[^"\\]|\\.)*"|\w+)`)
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
