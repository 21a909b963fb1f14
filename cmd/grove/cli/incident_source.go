package cli

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const (
	descendantsPath = "sys/grove/descendants"
	incidentsPath   = "sys/grove/incidents/"
)

// sourceFlags are the ways to name what was stolen. Each is also a field of the API.
var sourceFlags = []struct{ name, usage string }{
	{"method", "start from all logins of the method with this path, such as github"},
	{"path", "start from what was issued at or below this path, such as auth/ldap/login/amy"},
	{"owner", "start from the tokens of an entity: its name, its ID or METHOD:NAME"},
	{"accessor", "start from the token or secret ID with this accessor, or from the branch with this ID"},
	{"token", "start from this token"},
}

const sourceChoice = "one of -method, -path, -owner, -accessor and -token"

// incidentSource holds the flags with which the commands of `grove incident` name what was stolen.
type incidentSource struct {
	since string
	spare []string
}

func (f *incidentSource) register(c *cobra.Command) {
	fl := c.Flags()
	for _, flag := range sourceFlags {
		fl.String(flag.name, "", flag.usage)
	}
	fl.StringVar(&f.since, "since", "", "time of the theft: a duration before now, such as 36h, or RFC 3339")
	fl.StringArrayVar(&f.spare, "spare", nil, "leave out the branch with this ID or accessor; can be repeated")
}

// fields returns the source as fields of a request, or nil if no flag names one. An empty value is an
// error, so that an unset variable neither widens nor narrows the selection.
func (f *incidentSource) fields(s *session) (map[string]any, error) {
	body := map[string]any{}
	for _, flag := range sourceFlags {
		if value := s.flags.Lookup(flag.name).Value.String(); !isBlank(value) {
			body[flag.name] = value
		} else if s.flags.Changed(flag.name) {
			return nil, fmt.Errorf("-%s is empty: is a variable not set?", flag.name)
		}
	}
	switch {
	case s.flags.Changed("since") && isBlank(f.since):
		return nil, errors.New("-since is empty: want a duration such as 36h, or a time in RFC 3339")
	case slices.ContainsFunc(f.spare, isBlank):
		return nil, errors.New("-spare is empty: want the ID of a branch, or an accessor")
	case len(body) > 1:
		return nil, errors.New("an incident has one source: use only " + sourceChoice)
	case len(body) == 0 && f.since != "":
		return nil, errors.New("-since needs " + sourceChoice + "; an incident keeps its time")
	case len(body) == 0:
		return nil, nil
	}
	if f.since != "" {
		body["since"] = f.since
	}
	if len(f.spare) > 0 {
		body["spare"] = f.spare
	}
	return body, nil
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

// query returns the body of a request to descendantsPath. Without a source, the first argument is the
// name of an incident. rest has the other arguments.
func (f *incidentSource) query(s *session, args []string) (body map[string]any, rest []string, err error) {
	switch body, err = f.fields(s); {
	case err != nil || body != nil:
		return body, args, err
	case len(args) == 0:
		return nil, nil, errors.New("want the name of an incident, or " + sourceChoice)
	}
	if err := checkIncidentName(args[0]); err != nil {
		return nil, nil, err
	}
	body = map[string]any{"incident": args[0]}
	if len(f.spare) > 0 {
		body["spare"], err = f.allSpared(s, args[0])
	}
	return body, args[1:], err
}

// allSpared returns the branches that an incident spares already, and those of -spare. The API replaces
// the list, which would end a service that the operator has spared with an earlier command.
func (f *incidentSource) allSpared(s *session, name string) ([]string, error) {
	var incident struct{ Source struct{ Spare []string } }
	a, err := s.query("reading the incident", http.MethodGet, incidentsPath+name, nil)
	if err == nil {
		err = a.DecodeData(&incident)
	} else if hasStatus(err, http.StatusNotFound) {
		err = nil // the incident is new, or the next request fails
	}
	return append(incident.Source.Spare, f.spare...), err
}

var incidentNamePattern = regexp.MustCompile(`^[\w.-]{1,64}$`)

// checkIncidentName accepts the names that stay below incidentsPath. Its error does not repeat the
// argument, which may be a token.
func checkIncidentName(name string) error {
	if !incidentNamePattern.MatchString(name) || strings.Trim(name, ".") == "" {
		return errors.New("the name of an incident has 1 to 64 letters, digits, dots, hyphens and underscores; " +
			"a source needs " + sourceChoice)
	}
	return nil
}
