package snapshot

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
)

// sampleStages has the unfinished return of a mount.
func sampleStages(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.UndoVersion)
	b.applyEach(&fsm.StageContent{
		Mount: "uuid-former", Accessor: "kv_former", Digest: [32]byte{1},
		Entries: []fsm.StorageRow{{Key: "role/a", Value: []byte("{}")}},
		Secrets: fsm.RowsOfTable(kv.Table{}.PutMetadata("a", kv.Secret{Created: 1}, nil)),
	})
	return b.machine
}
