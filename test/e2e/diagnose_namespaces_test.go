package e2e

import (
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
)

// This release loses no namespace, so the test sets the mark by hand. The tests of fsm cover the repair.
func TestDiagnoseFindsTheTracesOfRestores(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1))
	o.run("grove namespace create -custom-metadata=" + namespace.LostKey + "=yes lost; grove namespace lock lost")
	o.mend("holds keys whose own namespace a restore has lost", "true")

	o.run("grove secrets enable transit; grove operator raft snapshot save backup.snap")
	o.run("grove secrets disable transit; grove secrets enable transit; grove write -f transit/keys/k")
	o.run("grove operator raft snapshot restore backup.snap")
	o.mend("which may have belonged to a namespace", "true", "NEW_PATH", "cards")
}
