package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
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
	since          string
	spare, unspare []string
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
		return nil, errors.New("-since needs " + sourceChoice)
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
	body, stored, err := f.change(s, args[0])
	return searchOf(body, &stored), args[1:], err
}

// change returns the body of a write to an incident, and the incident if it exists. -spare adds to its
// branches. The API replaces them, which would end a service that an earlier command has spared.
func (f *incidentSource) change(s *session, name string) (body map[string]any, stored wire.Incident, err error) {
	if body, err = f.fields(s); err == nil {
		stored, err = s.readIncident(name)
	}
	switch {
	case err != nil:
		return nil, stored, err
	case body == nil && stored.Name == "":
		return nil, stored, process.Exit(2, errors.New("no incident has this name: see grove incident list, "+
			"or name a source with "+sourceChoice))
	case body == nil:
		body = map[string]any{}
	case stored.State == fsm.IncidentReleased: // naming its source starts afresh
		stored.Source.Spare = nil
	}
	spared := []string{}
	for _, id := range stored.Source.Spare {
		spared = append(spared, id.String())
	}
	for _, id := range f.unspare {
		i := slices.Index(spared, id)
		if i < 0 {
			return nil, stored, fmt.Errorf("-unspare: want one of the spared branches, which are %v", spared)
		}
		spared = slices.Delete(spared, i, i+1)
	}
	if len(f.spare)+len(f.unspare) > 0 {
		body["spare"] = append(spared, f.spare...)
	}
	return body, stored, nil
}

// searchOf returns the body for descendantsPath that previews a change.
func searchOf(change map[string]any, stored *wire.Incident) map[string]any {
	body := map[string]any{}
	if maps.Copy(body, change); stored.Name != "" {
		body["incident"] = stored.Name
	}
	return body
}

var incidentNamePattern = lazyregexp.New(`^[\w.-]{1,64}$`)

// checkIncidentName accepts the names that stay below incidentsPath. Its error does not repeat the
// argument, which may be a token.
func checkIncidentName(name string) error {
	if !incidentNamePattern.MatchString(name) || strings.Trim(name, ".") == "" {
		return errors.New("the name of an incident has 1 to 64 letters, digits, dots, hyphens and underscores; " +
			"a source needs " + sourceChoice)
	}
	return nil
}
