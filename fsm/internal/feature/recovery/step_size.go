package recovery

import (
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/kv"
)

// MaxRecoveredBytes bounds the RecoveredSize of one command, unless it has only one value.
const MaxRecoveredBytes = kv.MaxValue + 128<<10

// RecoveredSize weighs the content of a command. A row causes work regardless of its length.
func RecoveredSize(bytes, rows int) int { return bytes + 512*rows }

// The numbers of rows for which the more expensive items of a command count.
const (
	RowsPerRecoveredWrite       = 4
	rowsPerRecoveredCertificate = 2
	rowsPerRecoveredGroupAlias  = 2
	rowsPerReturnedVersion      = 16 // each copies two pages, in Conflicts and in Apply
)

func sizeOfRow(r kv.Row) int { return RecoveredSize(len(r.Key)+len(r.Header)+len(r.Payload), 1) }

func sizeOfTable(t kv.Table) int {
	return RecoveredSize(t.Usage().Memory, t.Usage().Secrets+t.Usage().Versions)
}

func sizeOfCertificate(r *certificate.Row) int {
	return RecoveredSize(len(r.Bytes)+len(r.Origin), rowsPerRecoveredCertificate)
}

// batches divides content among commands of type T.
type batches[T any] struct {
	all  []*T
	size int // of the last one
}

// withRoom returns the command that takes one more item of that size.
func (b *batches[T]) withRoom(size int) *T {
	if b.size += size; len(b.all) == 0 || b.size > MaxRecoveredBytes {
		b.all, b.size = append(b.all, new(T)), size
	}
	return b.all[len(b.all)-1]
}

// VersionSteps returns the commands that put versions back into the secret at p, in their order. s is the
// secret with its complete history.
func VersionSteps(caller core.Caller, p kvstore.SecretPath, s kv.Secret, versions []kv.Version) (steps []core.Command) {
	var parts batches[kvstore.ReturnSecrets]
	for i := range versions {
		r := kv.RowOf(p.Name, &versions[i])
		c := parts.withRoom(RecoveredSize(sizeOfRow(r), rowsPerReturnedVersion))
		c.Versions = append(c.Versions, kvstore.NewSecretRow("", r))
	}
	for _, c := range parts.all {
		c.Caller, c.Path, c.Created, c.Oldest = caller, p, s.Created, s.Oldest
		steps = append(steps, c)
	}
	return steps
}
