package cli

import (
	"reflect"
	"runtime/debug"
	"testing"
)

func TestNormalize(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ in, want []string }{
		{[]string{"server", "-dev", "-dev-nodes=3"}, []string{"server", "--dev", "--dev-nodes=3"}},
		{[]string{"server", "--dev", "-config", "x"}, []string{"server", "--dev", "--config", "x"}},
		{[]string{"write", "-f", "p", "-"}, []string{"write", "-f", "p", "-"}},
		{[]string{"renew", "-i=1h"}, []string{"renew", "-i=1h"}},
		{[]string{"x", "-1h", "-5"}, []string{"x", "-1h", "-5"}},
		{[]string{"x", "-a-b", "--", "-c-d"}, []string{"x", "--a-b", "--", "-c-d"}},
		{[]string{"x", "key=-value", ""}, []string{"x", "key=-value", ""}},
	} {
		if got := normalizeFlags(c.in); !reflect.DeepEqual(got, c.want) {
			t.Errorf("normalize(%q) = %q, want %q", c.in, got, c.want)
		}
	}
}

func TestCommitOf(t *testing.T) {
	t.Parallel()
	set := func(key, value string) debug.BuildSetting { return debug.BuildSetting{Key: key, Value: value} }
	for want, info := range map[string]debug.BuildInfo{
		"":                         {Main: debug.Module{Version: "(devel)"}},
		" (0123456789ab)":          {Settings: []debug.BuildSetting{set("vcs.revision", "0123456789abcdef"), set("vcs.modified", "false")}},
		" (0123456789ac, changed)": {Settings: []debug.BuildSetting{set("vcs.revision", "0123456789acdef"), set("vcs.modified", "true")}},
		" (fedcba987654)":          {Main: debug.Module{Version: "v0.0.0-20261222120000-fedcba987654"}},
	} {
		if got := commitOf(&info); got != want {
			t.Errorf("%+v: %q, want %q", info, got, want)
		}
	}
}
