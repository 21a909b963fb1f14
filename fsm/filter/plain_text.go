package filter

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
)

// The limits of a plain text.
const (
	MaxTextLength = 256 // bytes
	MaxTextWords  = 8
)

// minRandomMatch keeps short words from matching accessors and keys by chance.
const minRandomMatch = 4

// Text is a search for words in the names and metadata of tokens. It is no part of the filter
// language: it is never stored, and no lock or revocation accepts it, so its meaning may change.
type Text struct {
	words, lower []string
}

// WordSet has a bit for each word of a Text.
type WordSet uint8

var (
	quotedPhrase = regexp.MustCompile(`^"([^"]+)"$`)
	// tokenForm matches the start of a token of Grove or Vault, and a UUID.
	tokenForm = regexp.MustCompile(`\bhv[sbr]\.[\w-]{4}|[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`)
	longRun   = regexp.MustCompile(`[[:alnum:]]{20,}`)
	keywords  = []string{"and", "or", "not", "in", "is", Contains, Matches}
)

// LooksSecret reports whether a text contains something that may be the value of a token, even of
// a dead or mistyped one. Accessors have such a form, too.
func LooksSecret(text string) bool {
	const longestWord = 27
	return tokenForm.MatchString(text) || slices.ContainsFunc(longRun.FindAllString(text, -1), func(run string) bool {
		return len(run) > longestWord || strings.Trim(run[1:], "abcdefghijklmnopqrstuvwxyz") != ""
	})
}

// IsPlainText reports whether the input of a search field is a plain text. Every other input is
// meant as a filter, even if it is invalid, so that its author sees the parser's error.
func IsPlainText(input string) bool {
	words := strings.Fields(input)
	switch {
	case quotedPhrase.MatchString(strings.TrimSpace(input)):
		return true
	case len(words) == 0 || strings.ContainsAny(input, "=<>!~(){}[]\"`"):
		return false
	case strings.HasPrefix(words[0], "meta.") || strings.HasPrefix(words[0], "metadata."):
		return false
	case len(words) == 1:
		return true
	}
	_, unknown := findField(words[:1])
	return unknown != nil &&
		!slices.ContainsFunc(words, func(word string) bool { return slices.Contains(keywords, unicode15.ToLower(word)) })
}

// ErrSecretText is the error for a text that LooksSecret. It does not repeat the text.
var ErrSecretText = errors.New("the text looks like a token, which must not appear in a URL; look the token up, " +
	"or search for a shorter part")

// ParseText splits a text into words. A text in double quotes is one word. A blank text gives nil.
func ParseText(text string) (*Text, error) {
	words := strings.Fields(text)
	if phrase := quotedPhrase.FindStringSubmatch(strings.TrimSpace(text)); phrase != nil {
		words = phrase[1:]
	}
	switch {
	case len(text) > MaxTextLength || len(words) > MaxTextWords:
		return nil, fmt.Errorf("a text has at most %d bytes and %d words", MaxTextLength, MaxTextWords)
	case !utf8.ValidString(text):
		return nil, errors.New("the text is not UTF-8")
	case LooksSecret(text):
		return nil, ErrSecretText
	case len(words) == 0:
		return nil, nil
	}
	t := &Text{words: words}
	for _, word := range words {
		t.lower = append(t.lower, unicode15.ToLower(word))
	}
	return t, nil
}

// Words returns the words as they were typed. The caller must not change them.
func (t *Text) Words() []string { return t.words }

// All returns the set of all words. A token matches if it has each of them somewhere.
func (t *Text) All() WordSet { return WordSet(uint(1)<<len(t.words) - 1) }

// In returns the words that s contains, in any letter case.
func (t *Text) In(s string) (found WordSet) {
	s = unicode15.ToLower(s)
	for i, word := range t.lower {
		if strings.Contains(s, word) {
			found |= 1 << i
		}
	}
	return found
}

// InKeyHint returns the words that the prefix and the last characters of a key contain.
func (t *Text) InKeyHint(hint string) (found WordSet) {
	for i, word := range t.words {
		if len(word) >= minRandomMatch && strings.Contains(hint, word) {
			found |= 1 << i
		}
	}
	return found
}

// Starting returns the words with which an accessor starts.
func (t *Text) Starting(accessor []byte) (found WordSet) {
	for i, word := range t.words {
		if len(word) >= minRandomMatch && len(word) <= len(accessor) && string(accessor[:len(word)]) == word {
			found |= 1 << i
		}
	}
	return found
}
