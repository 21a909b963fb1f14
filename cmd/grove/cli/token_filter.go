package cli

import (
	"errors"
	"fmt"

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
			return "", fmt.Errorf(`-filter needs conditions, such as meta.team == "a", or a live token: %w`, err)
		case accessor == "":
			return "", errors.New("-filter has a batch token, which is not stored and has no accessor: use grove token lookup")
		}
		return token.Accessor(accessor), nil
	})
}
