package migrate

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// The same text may mean something else to another server, so a comparison asks both servers what a
// token with only one policy may do. At the old server that is a batch token, which is never stored.
const (
	createPath       = "auth/token/create"
	capabilitiesPath = "sys/capabilities"
	probeBatch       = 200 // paths in one request
)

const parserOnly = "The capabilities of these policies are compared only as Grove reads their texts. "

// mayProbe reports whether this pass asks the old server for capabilities. It finds out by a read, so
// that a token which may only read causes nothing else.
func (m *migration) mayProbe() (bool, error) {
	if !m.DryRun || m.oldIsGrove { // another Grove reads policies in the same way
		return false, nil
	}
	rights, err := m.readOptional(m.Old, "sys/internal/ui/resultant-acl")
	if err != nil || rights.flag("root") {
		return err == nil, err
	}
	self, err := m.readOptional(m.Old, "auth/token/lookup-self")
	if err != nil {
		return false, err
	}
	granted := ruleFor(rights, self.text("namespace_path")+createPath)
	if slices.Contains(granted, "sudo") && slices.Contains(granted, "update") {
		return true, nil
	}
	m.add(m.unchecked, policyFolder+"*",
		parserOnly+"To ask the old server, run grove migrate verify with a token that "+
			"also has update and sudo on "+createPath+", and update on "+capabilitiesPath+".")
	return false, nil
}

// ruleFor returns the capabilities of the rule for a path in a resultant ACL.
func ruleFor(rights object, path string) []string {
	rule := rights.object("exact_paths").object(path)
	for end := len(path); rule == nil && end >= 0; end-- {
		rule = rights.object("glob_paths").object(path[:end])
	}
	return rule.texts("capabilities")
}

// probePolicy compares the capabilities of a rehearsed policy with those at the old server.
func (m *migration) probePolicy(path, text string) error {
	name, paths := strings.TrimPrefix(path, policyFolder), probePaths(text)
	if len(paths) == 0 {
		return nil
	}
	old, err := m.askCapabilities(m.Old, "batch", name, paths)
	if err != nil {
		m.add(m.unchecked, path, parserOnly+"The question has failed: "+err.Error())
		return nil
	}
	rehearsed, err := m.askCapabilities(m.stage, "service", name, paths)
	if err != nil {
		return err
	}
	for _, probe := range paths {
		if there, here := old[probe], rehearsed[probe]; !slices.Equal(there, here) {
			const text = "The capabilities on %q are %v at the old server, and %v in Grove."
			m.differ(Capabilities, path, fmt.Sprintf(text, probe, there, here))
		}
	}
	return nil
}

// probePaths returns paths that the rules of a policy match. It leaves out templates, which match
// nothing for a token without an entity.
func probePaths(text string) (paths []string) {
	patterns, _ := acl.Paths(text) // the rehearsal has parsed the text
	for _, pattern := range patterns {
		if strings.Contains(pattern, "{{") {
			continue
		}
		pattern, glob := strings.CutSuffix(strings.TrimPrefix(pattern, "/"), "*")
		segments := strings.Split(pattern, "/")
		for i := range segments {
			if segments[i] == "+" {
				segments[i] = "x"
			}
		}
		path := strings.Join(segments, "/")
		if paths = append(paths, path); glob {
			paths = append(paths, path+"x", path+"x/y")
		}
	}
	// A server trims the paths of a question, and refuses an empty one.
	unaskable := func(path string) bool { return path == "" || path != strings.TrimSpace(path) }
	return slices.DeleteFunc(sortedSet(paths), unaskable)
}

// askCapabilities returns the sorted capabilities that a policy alone grants, by path.
func (m *migration) askCapabilities(
	c *client.Client, tokenType, name string, paths []string,
) (map[string][]string, error) {
	made, err := m.call(c, http.MethodPost, createPath, nil, object{
		"type": tokenType, "policies": []string{name}, "no_default_policy": name != policy.Default,
		"no_parent": true, "ttl": "1m", "display_name": "grove-migrate",
	})
	if err != nil {
		return nil, err
	}
	auth := object(made.Fields).object("auth")
	if !slices.Equal(auth.texts("policies"), []string{name}) {
		return nil, errors.New("the server makes no token with this policy alone")
	}
	byPath := map[string][]string{}
	for batch := range slices.Chunk(paths, probeBatch) {
		a, err := m.call(c, http.MethodPost, capabilitiesPath, nil, object{
			"token": auth["client_token"], "paths": batch,
		})
		if err != nil {
			return nil, err
		}
		for _, path := range batch {
			byPath[path] = sortedSet(object(a.Data()).texts(path))
		}
	}
	return byPath, nil
}
