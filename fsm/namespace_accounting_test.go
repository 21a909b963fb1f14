package fsm_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

// uncountedAreas lists the scoped areas with memory that counts for no namespace, each with the reason.
var uncountedAreas = map[string]string{
	"*failedlogin.Lockouts": "strangers cause failed logins, and a full table evicts those of the largest team",
	"*core.receiptTable":    "receipts last for seconds, so the rate bounds them",
	"*core.LockTable":       "only the root namespace has locks by filter",
	"*core.rotationArea":    "only the root namespace has API keys",
	"*apikey.importedKeys":  "only the root namespace has API keys",
	"*core.settingTable":    "only the root namespace has settings",
	"*core.TokenBudgets":    "a token with a budget counts for more",
	"*tokenusage.Usage":     "a token with a usage history counts for more",
}

func TestEachScopedAreaCountsForItsNamespace(t *testing.T) {
	for _, area := range fsmtest.NewCurrentFixture(t).M.Areas.All {
		_, scoped := area.(interface{ Scoped() })
		_, counted := area.(core.Accountable)
		name := fmt.Sprintf("%T", area)
		if scoped && len(area.Memory()) > 0 && counted == (uncountedAreas[name] != "") {
			t.Errorf("%s: want either the method Account, or a reason in uncountedAreas", name)
		}
	}
}
