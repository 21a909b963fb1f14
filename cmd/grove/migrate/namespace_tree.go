package migrate

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// A run copies one namespace, and then starts a run for each of its children. Their reports join its own, with the
// path of the child before each name.

const namespaceFolder = "sys/namespaces/"

const adoptionAdvice = "Tokens, passwords and secret IDs are adopted only in the root namespace. The clients of " +
	"these namespaces must log in again, with new passwords and secret IDs."

// inNamespace returns a copy of a client for the namespace with that path.
func inNamespace(c *client.Client, path string) *client.Client {
	inside := c.Preparatory()
	inside.SetHeader("X-Vault-Namespace", path)
	return inside
}

// inRoot reports whether the pass writes to Grove's root namespace.
func (m *migration) inRoot() bool { return m.New.Namespace() == "" }

// noteAdopted is note for credentials that only an adoption brings along.
func (m *migration) noteAdopted(name, text string) {
	if !m.inRoot() {
		text = adoptionAdvice
	}
	m.note(name, text)
}

// copyNamespaces creates the children of the namespace, without their content.
func (m *migration) copyNamespaces() error {
	if !m.inRoot() {
		m.note("auth/", adoptionAdvice)
	}
	old, err := m.listOptional(namespaceFolder)
	if err != nil || len(old) == 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(m.inventory)), isNamespace) {
		return err
	}
	present, err := m.list(m.New, namespaceFolder)
	if err != nil && !isRefusal(err) { // an earlier release refuses each namespace
		return err
	}
	for _, paths := range [][]string{old, present} {
		for i := range paths {
			paths[i] = strings.TrimSuffix(paths[i], "/")
		}
	}
	m.noteNames(old, present)
	m.copyEach(Namespaces, old, m.copyNamespace)
	m.children = old
	return nil
}

func isNamespace(name string) bool { return strings.HasPrefix(name, namespaceFolder) }

func (m *migration) copyNamespace(name string) (outcome, error) {
	old, present, err := m.readListed(name)
	switch {
	case err != nil:
		return 0, err
	case old.flag("tainted"):
		return 0, conflict("the old server is deleting this namespace: run again when it is gone")
	case old.flag("locked"):
		return 0, conflict("the old server reveals nothing of a locked namespace: unlock it, and run again")
	case present.flag("locked"):
		return 0, conflict("this namespace is locked in Grove: unlock it, and run again")
	}
	m.checkFields(name, old, []string{"id", "uuid", "path", "custom_metadata"})
	want := object{"custom_metadata": map[string]any(old.object("custom_metadata"))}
	if present != nil {
		present = present.only("custom_metadata")
	}
	return m.writeIfDifferent(name, name, want, present)
}

// copyChildren runs the migrations of the namespaces that copyNamespaces has created.
func (m *migration) copyChildren(ctx context.Context, c Config) (map[string]*Report, error) {
	reports := map[string]*Report{}
	for _, name := range m.children {
		if m.hasFailed(name) {
			continue
		}
		child, inside := path.Base(name), c
		inside.isRepeated = m.isRepeated && !m.made[name]
		inside.Old = inNamespace(c.Old, path.Join(c.Old.Namespace(), child))
		inside.New = inNamespace(c.New, path.Join(c.New.Namespace(), child))
		if c.Progress != nil {
			inside.Progress = func(verb string, kind Kind, done, total int) {
				c.Progress(verb, Kind(child+"/: ")+kind, done, total)
			}
		}
		r, err := run(ctx, inside, true)
		switch {
		case isRefusal(err): // such as a token that may not read there
			m.fail(name, &objectError{text: "Only a part of this namespace may have come along: " + err.Error()})
		case err != nil:
			return nil, fmt.Errorf("namespace %s: %w", child, err)
		default:
			reports[child+"/"] = r
		}
	}
	return reports, nil
}

// include adds the report of the child namespace at a path.
func (r *Report) include(path string, child *Report) {
	below := func(names []string) (paths []string) {
		for _, name := range names {
			paths = append(paths, path+name)
		}
		return paths
	}
	for _, c := range child.Counts {
		i := slices.IndexFunc(r.Counts, func(own Count) bool { return own.Kind == c.Kind })
		sum := &r.Counts[i] // a namespace with a child has every kind
		sum.Created, sum.Updated = sum.Created+c.Created, sum.Updated+c.Updated
		sum.Unchanged, sum.Failed = sum.Unchanged+c.Unchanged, sum.Failed+c.Failed
	}
	r.Updates, r.OnlyInGrove = append(r.Updates, below(child.Updates)...), append(r.OnlyInGrove, below(child.OnlyInGrove)...)
	for own, added := range map[*[]Finding][]Finding{
		&r.Manual: child.Manual, &r.Advice: child.Advice, &r.Unchecked: child.Unchecked, &r.Failures: child.Failures,
	} {
		for _, f := range added {
			if i := slices.IndexFunc(*own, func(o Finding) bool { return o.Text == f.Text }); i >= 0 {
				(*own)[i].Objects = append((*own)[i].Objects, below(f.Objects)...)
			} else {
				*own = append(*own, Finding{f.Text, below(f.Objects)})
			}
		}
	}
	for _, d := range child.Differences {
		d.Objects = below(d.Objects)
		if i := slices.IndexFunc(r.Differences, func(o Difference) bool { return o.Kind == d.Kind && o.Text == d.Text }); i >= 0 {
			r.Differences[i].Objects = append(r.Differences[i].Objects, d.Objects...)
		} else {
			r.Differences = append(r.Differences, d)
		}
	}
	slices.SortStableFunc(r.Differences, func(a, b Difference) int { return strings.Compare(string(a.Kind), string(b.Kind)) })
	maps.Copy(r.inventory, child.inventory)
	maps.Copy(r.fingerprints, child.fingerprints)
}
