package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// withoutTokens returns the value of -filter with accessors in place of pasted tokens. It looks
// them up by POST, because proxies log URLs.
func (s *session) withoutTokens(text string) (string, error) {
	return filter.ReplaceTokens(text, func(id token.ID) (token.Accessor, error) {
		accessor, err := s.accessorOf(string(id))
		switch {
		case err != nil:
			return "", fmt.Errorf(`-filter needs conditions, such as meta.team == "a", or a live token; `+
				`only grove token list TEXT takes a plain text: %w`, err)
		case accessor == "":
			return "", errors.New("-filter has a batch token, which is not stored and has no accessor: " +
				"use grove token lookup")
		}
		return token.Accessor(accessor), nil
	})
}

// searchTerms returns the filter and the plain text of a list, both without pasted tokens.
func (s *session) searchTerms(conditions string, args []string) (_, text string, err error) {
	if conditions, err = s.withoutTokens(conditions); err != nil || len(args) == 0 {
		return conditions, "", err
	}
	if text = strings.Join(args, " "); !filter.IsPlainText(text) {
		return "", "", errors.New(`the text is empty or looks like a filter: pass conditions as -filter, ` +
			`and a phrase as '"two words"'`)
	}
	pasted, err := filter.FindPastedToken(text, func(id token.ID) (token.Accessor, error) {
		accessor, err := s.accessorOf(string(id))
		if err == nil && accessor == "" {
			err = errors.New("a batch token is not stored: use grove token lookup")
		}
		return token.Accessor(accessor), err
	})
	switch {
	case err != nil:
		return "", "", fmt.Errorf("the text looks like a token, so it is only looked up; "+
			"use -filter to search for it: %w", err)
	case pasted == "":
		return conditions, text, nil
	case strings.TrimSpace(conditions) != "":
		return "", "", errors.New("a token or an accessor cannot be combined with -filter")
	}
	return pasted, "", nil
}
