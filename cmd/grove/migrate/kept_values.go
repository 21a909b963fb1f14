package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
)

// A template in a policy stands for the name or the metadata of an entity, an alias or a group. If Grove keeps
// another value, the policy opens other paths than at the old server, although its text is the same.

// keptValues has, by template, the path of an entity or group for which Grove keeps its own value.
type keptValues map[string]string

// findKeptValues reads all identities of both servers, so it runs only if a policy has such a template.
func (m *migration) findKeptValues() keptValues {
	found := keptValues{}
	if !m.checksGains() {
		return found
	}
	var mu sync.Mutex
	for _, folder := range []string{entityFolder, groupFolder} {
		paths, err := m.list(m.New, folder)
		if err != nil {
			m.abort(err)
		}
		m.inParallel(paths, func(path string) {
			old, present, err := m.readBoth(path)
			if err != nil && !isRefusal(err) { // the copy of the identities reports a refusal
				m.abort(fmt.Errorf("reading %s: %w", path, err))
			}
			templates := m.keptTemplates(path, old, present)
			mu.Lock()
			defer mu.Unlock()
			for _, template := range templates {
				found[template] = min(path, cmp.Or(found[template], path))
			}
		})
	}
	return found
}

// keptTemplates returns the templates for which an entity or group keeps other values than at the old server.
func (m *migration) keptTemplates(path string, old, present object) (templates []string) {
	prefixes := []string{"identity.entity."}
	if strings.HasPrefix(path, groupFolder) {
		prefixes = []string{
			"identity.groups.ids." + present.text("id") + ".", "identity.groups.names." + present.text("name") + ".",
		}
	}
	if present != nil && m.staysAsItIs(path, present.pick("name", "policies", "metadata")) {
		for _, prefix := range prefixes {
			templates = append(templates, differingTemplates(prefix, "metadata", old, present)...)
		}
	}
	for _, a := range present.objects("aliases") {
		alias, oldAliases := object(a), old.objects("aliases")
		i := slices.IndexFunc(oldAliases, func(o map[string]any) bool { return o["id"] == alias["id"] })
		if i >= 0 && m.staysAsItIs(entityAlias.byID(alias), alias.pick("name", "custom_metadata")) {
			prefix := aliasPrefix + alias.text("mount_accessor") + "."
			templates = append(templates, differingTemplates(prefix, "custom_metadata", oldAliases[i], alias)...)
		}
	}
	return templates
}

// differingTemplates returns the templates for the name and for the keys of the metadata that Grove has with
// other values.
func differingTemplates(prefix, metadata string, old, present object) (templates []string) {
	if old["name"] != present["name"] {
		templates = append(templates, prefix+"name")
	}
	for key := range present.object(metadata) {
		if present.object(metadata).text(key) != old.object(metadata).text(key) {
			templates = append(templates, prefix+metadata+"."+key)
		}
	}
	return templates
}

// valueReachedBy returns the path of an entity or group whose kept value fills a template of the rules, or "".
func (m *migration) valueReachedBy(rules []policy.Rule) string {
	for _, r := range rules {
		if !hasChosenValue(r) {
			continue
		}
		for _, template := range templatePattern.FindAllString(r.Path, -1) {
			if path := m.keptValues()[strings.Trim(template, "{} ")]; path != "" {
				return path
			}
		}
	}
	return ""
}

// changesTemplateValue reports whether the old server has given an entity another name or other metadata, which
// a policy that Grove keeps may have in a template.
func (m *migration) changesTemplateValue(path string, old, present object) bool {
	values := old.pick("name", "metadata")
	return m.keepsTemplate && len(values.differences(present)) > 0 && !m.fingerprintOf(path).matches(values)
}
