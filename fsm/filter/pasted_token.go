package filter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/fsm/token"
)

var (
	// singleWord matches a text without a condition. A token with a custom ID has no other mark.
	singleWord = regexp.MustCompile("^[\"'`]?([^\\s=<>()\"'`]+=*)[\"'`]?$")
	// mintedID matches a token of Grove, or a key with the prefix of a role.
	mintedID = regexp.MustCompile(`\bhv[sb]\.[\w-]{20,}|\w+_[[:alnum:]]{38}\b`)
	// possibleID also matches the long words that may be imported keys.
	possibleID = regexp.MustCompile(mintedID.String() + `|[\w-]{25,}`)
)

// HasMintedToken reports whether the text contains the ID of a token that Grove has generated.
func HasMintedToken(text string) bool { return mintedID.MatchString(text) }

// ReplaceTokens returns the text of a filter without the tokens that a user has pasted into it.
// Filters appear in URLs, events and audit records, where a secret must not. A text that is a
// single word counts as a token and becomes a condition on its accessor. Within a longer text, each
// generated ID becomes its accessor, and so does any other long word that is a live token.
func ReplaceTokens(text string, accessorOf func(token.ID) (token.Accessor, error)) (_ string, err error) {
	if word := singleWord.FindStringSubmatch(strings.TrimSpace(text)); word != nil {
		accessor, err := accessorOf(token.ID(word[1]))
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("accessor == %q", accessor), nil
	}
	found, guessed := 0, 0
	text = possibleID.ReplaceAllStringFunc(text, func(id string) string {
		if !HasMintedToken(id) {
			if guessed < MaxConditions && longRun.MatchString(id) {
				guessed++
				if accessor, err := accessorOf(token.ID(id)); err == nil {
					return string(accessor)
				}
			}
			return id
		}
		var accessor token.Accessor
		if found++; found > MaxConditions {
			err = fmt.Errorf("a filter can name at most %d tokens", MaxConditions)
		} else if err == nil {
			accessor, err = accessorOf(token.ID(id))
		}
		return string(accessor)
	})
	if err != nil {
		return "", err
	}
	return text, nil
}

// FindPastedToken returns a filter for the token whose value or accessor is a word of a plain text,
// or "" if no word is one. A word that LooksSecret must be one, so its error is returned.
func FindPastedToken(text string, accessorOf func(token.ID) (token.Accessor, error)) (string, error) {
	words := strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '"' || r == '\'' })
	secret := slices.IndexFunc(words, LooksSecret)
	if secret >= 0 {
		words = words[secret : secret+1]
	}
	for _, word := range words[:min(len(words), MaxTextWords)] {
		if accessor, err := accessorOf(token.ID(word)); err == nil {
			return fmt.Sprintf("accessor == %q", accessor), nil
		} else if secret >= 0 {
			return "", err
		}
	}
	return "", nil
}
