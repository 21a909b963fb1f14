package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// setupName matches the names that fit a policy, a mount, a role and the prefix of a key alike.
var setupName = lazyregexp.New(`^[a-z][a-z0-9]{1,15}$`)

// setupNameArg accepts the one name that all objects of a setup get.
func setupNameArg(_ *cobra.Command, args []string) error {
	if len(args) != 1 || !setupName.MatchString(args[0]) {
		return fmt.Errorf("got the arguments %q, want one name of 2 to 16 lower-case letters and digits", args)
	}
	return nil
}

// setupStep creates one object of a setup, unless it exists.
type setupStep struct {
	title string // such as "the policy shop"
	path  string
	body  map[string]any
	// find returns the existing object, or nil. By default, it reads path.
	find func() (map[string]any, error)
	// fits reports whether the setup can use an existing object. By default, it must have all values of body.
	fits func(stored map[string]any) bool
	// remedy says what helps if an existing object does not fit. By default, that is another name.
	remedy string
	// complete adds the values to body that only earlier steps provide. It may be nil.
	complete func(body map[string]any) error
}

// policyStep writes a policy with that text.
func policyStep(name, text string) setupStep {
	return setupStep{title: "the policy " + name, path: "sys/policies/acl/" + name, body: map[string]any{"policy": text}}
}

// hasValues returns a setupStep.fits that compares some fields.
func hasValues(want map[string]any) func(map[string]any) bool {
	return func(stored map[string]any) bool {
		for field, value := range want {
			if strings.TrimSpace(output.Text(stored[field])) != strings.TrimSpace(output.Text(value)) {
				return false
			}
		}
		return true
	}
}

// hasOnlyValues is hasValues for an object that must also leave some fields unset.
func hasOnlyValues(want map[string]any, unset ...string) func(map[string]any) bool {
	return func(stored map[string]any) bool {
		return hasValues(want)(stored) && !slices.ContainsFunc(unset, func(field string) bool {
			return !slices.Contains([]string{"<nil>", "[]", "0", "false"}, output.Text(stored[field]))
		})
	}
}

// readIfExists returns nil for a missing object.
func (s *session) readIfExists(path string) (map[string]any, error) {
	a, err := s.get("reading "+path, path)
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return a.Data(), nil
}

// runSetup checks all steps before its first write, and changes no existing object. So a repeat completes an
// interrupted run, and the name of an object with another purpose gives nobody its rights.
func (s *session) runSetup(steps []setupStep) error {
	if s.client.WrapTTL != "" || !s.print.ForHumans() {
		return errors.New("this command sends several requests, so it takes none of -wrap-ttl, -field and -format")
	}
	exists := make([]bool, len(steps))
	for i, step := range steps {
		if step.find == nil {
			step.find = func() (map[string]any, error) { return s.readIfExists(step.path) }
		}
		if step.fits == nil {
			step.fits = hasValues(step.body)
		}
		stored, err := step.find()
		if err != nil {
			return err
		}
		if exists[i] = stored != nil; exists[i] && !step.fits(stored) {
			return process.Exit(2, fmt.Errorf("nothing was changed, because %s exists with other settings: %s",
				step.title, cmp.Or(step.remedy, "choose another name")))
		}
	}
	for i, step := range steps {
		verb := "Kept"
		if !exists[i] {
			if err := s.createInSetup(step); err != nil {
				return fmt.Errorf("%w\n\nThe setup is not complete, and it is safe to repeat the command", err)
			}
			verb = "Created"
		}
		if err := s.printLine("%s %s.", verb, step.title); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) createInSetup(step setupStep) error {
	if step.complete != nil {
		if err := step.complete(step.body); err != nil {
			return err
		}
	}
	_, err := s.query("creating "+step.title, http.MethodPost, step.path, step.body)
	return err
}
