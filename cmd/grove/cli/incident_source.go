package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// incidentSource holds the flags with which every command of `grove incident` names what was stolen.
type incidentSource struct {
	method, path, owner, accessor, token string

	since string
	spare []string
}

func (f *incidentSource) register(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.method, "method", "", "start from all logins of the method with this path, such as github")
	fl.StringVar(&f.path, "path", "", "start from the tokens issued at or below this path, such as auth/ldap/login/amy")
	fl.StringVar(&f.owner, "owner", "", "start from the logins of an entity: its name, its ID or METHOD:NAME")
	fl.StringVar(&f.accessor, "accessor", "", "start from the token with this accessor")
	fl.StringVar(&f.token, "token", "", "start from this token")
	fl.StringVar(&f.since, "since", "", "time of the theft: a duration before now, such as 36h, or RFC 3339")
	fl.StringArrayVar(&f.spare, "spare", nil, "leave out the branch with this accessor; can be repeated")
}

// body returns the fields of a request. An empty value is an error, so that an unset variable
// selects nothing.
func (f *incidentSource) body(s *session) (map[string]any, error) {
	body := map[string]any{}
	for _, name := range []string{"method", "path", "owner", "accessor", "token"} {
		if value := strings.TrimSpace(s.flags.Lookup(name).Value.String()); value != "" {
			body[name] = value
		} else if s.flags.Changed(name) {
			return nil, fmt.Errorf("-%s is empty", name)
		}
	}
	switch {
	case len(body) != 1:
		return nil, errors.New("name the source with exactly one of -method, -path, -owner, -accessor and -token")
	case slices.Contains(f.spare, ""):
		return nil, errors.New("-spare is empty")
	}
	if s.flags.Changed("since") {
		body["since"] = f.since
	}
	if len(f.spare) > 0 {
		body["spare"] = f.spare
	}
	return body, nil
}
