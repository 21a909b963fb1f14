package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func aws(version string) Plugin { return Plugin{Ref: Ref{Secret, "aws", version}, Command: "aws"} }

func must(t *testing.T) func(Table, error) Table {
	return func(table Table, err error) Table {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return table
	}
}

func tableOf(t *testing.T, pin string, versions ...string) (table Table) {
	t.Helper()
	for _, v := range versions {
		table = must(t)(table.Put(aws(v)))
	}
	// Neither of these is a version of the secret plugin aws.
	table = must(t)(table.Put(Plugin{Ref: Ref{Secret, "aws-x", "v99.0.0"}, Command: "x"}))
	table = must(t)(table.Put(Plugin{Ref: Ref{Auth, "aws", "v98.0.0"}, Command: "x"}))
	return must(t)(table.Pin(aws(pin).Ref))
}

func TestSelect(t *testing.T) {
	several := []string{"v1.9.0", "v1.10.0", "v1.10.0-rc1"}
	for _, c := range []struct {
		name, pin, request string
		versions           []string
		builtin            bool
		want               string // the Ref, "built-in", or a part of the error
	}{
		{name: "the latest version", versions: several, want: "secret plugin aws v1.10.0"},
		{name: "a requested version in another spelling", versions: several, request: "1.9", want: "aws v1.9.0"},
		{name: "the unversioned one before versions", versions: []string{"v1.0.0", ""}, want: "secret plugin aws."},
		{name: "the unversioned one before the built-in", versions: []string{""}, builtin: true, want: "secret plugin aws."},
		{name: "the built-in before versions", versions: several, builtin: true, want: "built-in"},
		{name: "a version beside the built-in", versions: several, builtin: true, request: "v1.9.0", want: "aws v1.9.0"},
		{name: "the built-in on request", versions: []string{""}, builtin: true, request: "v1.15.0+builtin.vault", want: "built-in"},
		{name: "the pin", versions: several, pin: "v1.9.0", builtin: true, want: "aws v1.9.0"},
		{name: "against the pin", versions: several, pin: "v1.9.0", request: "v1.10.0", want: "pinned to v1.9.0"},
		{name: "a missing version", versions: several, request: "v2.0.0", want: "registered: v1.9.0, v1.10.0-rc1, v1.10.0"},
		{name: "a missing version of a built-in", builtin: true, request: "v2.0.0", want: "not found in the catalog: aws, version=v2.0.0"},
		{name: "a missing name", want: "plugin not found in the catalog: aws."},
		{name: "no version", versions: several, request: "latest", want: "not a valid semantic version"},
	} {
		p, external, err := tableOf(t, c.pin, c.versions...).Select(Secret, "aws", c.request, c.builtin)
		got := "built-in"
		if err != nil {
			got = err.Error() + "."
		} else if external {
			got = p.Ref.String() + "."
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		if want := len(c.versions) == 0; errors.Is(err, ErrNotFound) != want {
			t.Errorf("%s: got %v, want ErrNotFound: %v", c.name, err, want)
		}
	}
}

func TestResolveFollowsOnlyThePin(t *testing.T) {
	stored := aws("v1.0.0").Ref
	for pin, want := range map[string]string{"": "v1.0.0", "v2.0.0": "v2.0.0"} {
		if p, err := tableOf(t, pin, "v1.0.0", "v2.0.0").Resolve(stored); err != nil || p.Version != want {
			t.Errorf("with the pin %q: got %q, %v; want %s", pin, p.Version, err, want)
		}
	}
	if _, err := tableOf(t, "", "v2.0.0").Resolve(stored); err == nil || !strings.Contains(err.Error(), "(v2.0.0)") {
		t.Errorf("got %v, want an error that names the registered version", err)
	}
}

func TestGenerationChangesWithWhatRuns(t *testing.T) {
	base := tableOf(t, "", "v1.0.0", "v2.0.0").Reload(Secret, "aws")
	generation := func(table Table) uint64 {
		p, _ := table.Resolve(aws("v1.0.0").Ref)
		return table.Generation(p, "mount")
	}
	put := func(change func(*Plugin)) Table {
		p := aws("v1.0.0")
		change(&p)
		return must(t)(base.Put(p))
	}
	for name, c := range map[string]struct {
		table   Table
		changes bool
	}{
		"the same registration": {put(func(*Plugin) {}), false},
		"its declaration":       {put(func(p *Plugin) { p.Declared = true }), false},
		"another mount":         {base.ReloadMount("other"), false},
		"another type":          {base.Reload(Auth, "aws"), false},
		"the hash":              {put(func(p *Plugin) { p.SHA256[0]++ }), true},
		"the command":           {put(func(p *Plugin) { p.Command = "b" }), true},
		"an empty argument":     {put(func(p *Plugin) { p.Args = []string{""} }), true},
		"the environment":       {put(func(p *Plugin) { p.SealedEnv = []byte{1} }), true},
		"a pin":                 {must(t)(base.Pin(aws("v2.0.0").Ref)), true},
		"a reload":              {base.Reload(Secret, "aws"), true},
		"a reload of the mount": {base.ReloadMount("mount"), true},
	} {
		if got := generation(c.table) != generation(base); got != c.changes {
			t.Errorf("%s: got changed=%v, want %v", name, got, c.changes)
		}
	}
}

func TestTableRefuses(t *testing.T) {
	table, full := tableOf(t, "v1.0.0", "v1.0.0"), Table{}
	for i := range MaxPlugins {
		full = must(t)(full.Put(aws(fmt.Sprintf("v%d.0.0", i))))
	}
	must(t)(full.Put(aws("v1.0.0")))
	errorOf := func(_ Table, err error) error { return err }
	for _, c := range []struct {
		err  error
		want string
	}{
		{errorOf(table.Delete(aws("v1.0.0").Ref)), "sys/plugins/pins/secret/aws"},
		{errorOf(table.Pin(aws("v2.0.0").Ref)), "register it first"},
		{errorOf(table.Put(Plugin{Ref: Ref{Secret, "a/b", ""}, Command: "x"})), "letters, digits"},
		{errorOf(table.Put(Plugin{Ref: Ref{"kms", "a", ""}, Command: "x"})), "auth, database or secret"},
		{errorOf(table.Put(Plugin{Ref: aws("").Ref})), "needs a command"},
		{errorOf(table.Put(Plugin{Ref: aws("").Ref, Command: "x", Args: make([]string, MaxPluginBytes)})), "65536 bytes"},
		{errorOf(full.Put(aws(""))), "1024 registrations"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("got %v, want %q", c.err, c.want)
		}
	}
}

// prefixSealer only authenticates.
type prefixSealer struct{}

func (prefixSealer) Seal(plain, context []byte) ([]byte, error) {
	return append(context, plain...), nil
}

func (prefixSealer) Open(sealed, context []byte) ([]byte, error) {
	if plain, ok := bytes.CutPrefix(sealed, context); ok {
		return plain, nil
	}
	return nil, errors.New("another context")
}

func TestEnvironmentBelongsToItsRegistration(t *testing.T) {
	p, env := aws("v1.0.0"), []string{"A=1\n2", "B="}
	if err := p.SetEnv(prefixSealer{}, env); err != nil {
		t.Fatal(err)
	}
	if got, err := p.Env(prefixSealer{}); err != nil || !slices.Equal(got, env) {
		t.Errorf("got %q, %v; want %q", got, err, env)
	}
	p.Version = "v2.0.0"
	if got, err := p.Env(prefixSealer{}); err == nil {
		t.Errorf("another version got %q, want an error", got)
	}
}

func FuzzParseVersion(f *testing.F) {
	for _, seed := range []string{"", "1", "v1.2.3-rc.1+ent", "01.2.3.4", "v1.0.0-a~b", "x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := ParseVersion(text)
		if err != nil || len(v) > MaxNameBytes {
			return
		}
		if again, err := ParseVersion(v); again != v || aws(v).Ref.Check() != nil {
			t.Errorf("%q became %q, and then %q, %v; want it stable and valid", text, v, again, err)
		}
	})
}
