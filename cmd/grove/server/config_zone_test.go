package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestNoNameOfAZoneStopsANode(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("z", maxZoneBytes)
	for _, c := range []struct{ written, zone, warning string }{
		{"eu west", "eu west", ""},
		{longest, longest, ""},
		{" a\n", "a", `is read as "a"`},
		{"a\nb", "ab", `is read as "ab"`},
		{"\u200b a\u00a0", "a", `is read as "a"`},
		{" ", "", `is read as ""`},
		{longest + " ", longest, "is read as"},
		{longest + "z", "", "has 129 bytes, so this node has no zone"},
	} {
		storage := fmt.Sprintf("storage \"raft\" {\n path = \"/d\"\n autopilot_redundancy_zone = %q\n}", c.written)
		dir := cmdtest.WriteFiles(t, map[string]string{"x.hcl": cmdtest.PlainListener + storage})
		got, warnings, err := loadConfig([]string{dir}, cmdtest.Env(nil))
		if err != nil {
			t.Fatalf("%q: %v", c.written, err)
		}
		if got.Storage.Zone != c.zone {
			t.Errorf("%q: got the zone %q, want %q", c.written, got.Storage.Zone, c.zone)
		}
		text := strings.Join(warnings, "\n")
		warned := strings.Contains(text, "autopilot_redundancy_zone")
		if warned != (c.warning != "") || !strings.Contains(text, c.warning) {
			t.Errorf("%q: got the warnings %q, want %q", c.written, warnings, c.warning)
		}
	}
}
