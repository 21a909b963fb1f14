package filter

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

var (
	// singleWord matches a text without a condition. A token with a custom ID has no other mark.
	singleWord = regexp.MustCompile("^[\"'`]?([^\\s=<>()\"'`]+=*)[\"'`]?$")
	mintedID   = regexp.MustCompile(`\bhv[sb]\.[\w-]{20,}`)
)

// HasMintedToken reports whether the text contains the ID of a token that Grove has generated.
func HasMintedToken(text string) bool { return mintedID.MatchString(text) }

// ReplaceTokens returns the text of a filter without the tokens that a user has pasted into it.
// Filters appear in URLs, events and audit records, where a secret must not. A text that is a
// single word counts as a token and becomes a condition on its accessor. Within a longer text, each
// generated ID becomes its accessor.
func ReplaceTokens(text string, accessorOf func(token.ID) (token.Accessor, error)) (_ string, err error) {
	if word := singleWord.FindStringSubmatch(strings.TrimSpace(text)); word != nil {
		accessor, err := accessorOf(token.ID(word[1]))
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("accessor == %q", accessor), nil
	}
	found := 0
	text = mintedID.ReplaceAllStringFunc(text, func(id string) string {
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
