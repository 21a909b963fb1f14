package certificate

import (
	"strconv"
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
)

func TestNamespaceDisplacesOnlyItsOwnEndedIssuers(t *testing.T) {
	for _, flooder := range []namespace.ID{"", "red"} {
		all := []EndedIssuer{{Key: "other", Namespace: "blue"}}
		for i := range MaxEndedIssuers + 9 {
			all = append(all, EndedIssuer{Key: strconv.Itoa(i), Namespace: flooder})
		}
		var table Table
		table.SetEndedIssuers(all)
		if got := table.EndedIssuers(); len(got) != MaxEndedIssuers || got[0].Key != "other" || got[1].Key != "10" {
			t.Errorf("%q: got %d entries that start with %v, want %d with other and 10", flooder, len(got), got[:2], MaxEndedIssuers)
		}
	}
}
