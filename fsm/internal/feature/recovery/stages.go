package recovery

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// StageLifetime is the time for which a stage waits for its next step.
const StageLifetime = 15 * time.Minute

const maxStages = 64

// Stages holds the content of unfinished returns, where no request sees it. A mount has at most one stage.
//
// Certificates and group aliases cannot move to their tables in one bounded step, so they go there at
// once. The table of certificates hides them as those of a removed mount, and nobody can log in through
// the aliases. The end of an abandoned stage removes both.
type Stages struct {
	byMount ordered.Tree[stage] // by UUID
}

// Digest identifies a sequence of StageContent commands.
type Digest [sha256.Size]byte

type stage struct {
	stageRow
	entries storage.Store
	secrets kv.Table // its last secret may be incomplete
}

// stageRow is the header of a stage. The CBOR keys are on disk: never reuse one.
type stageRow struct {
	Mount    string        `cbor:"1,keyasint"` // UUID
	Accessor string        `cbor:"2,keyasint"`
	Digest   Digest        `cbor:"3,keyasint"`
	Deadline token.Instant `cbor:"4,keyasint"`
}

func (s stage) footprint() int {
	const headerBytes = 512
	return headerBytes + s.entries.Footprint() + s.secrets.Usage().Memory
}

func stagesOf(m *core.Machine) *Stages { return core.AreaOf[*Stages](m) }

func (ss *Stages) at(uuid string) stage { return ordered.At(ss.byMount, uuid) }
func (ss *Stages) put(s stage)          { core.PutCounted(&ss.byMount, s.Mount, s, stage.footprint) }
func (ss *Stages) remove(uuid string)   { ss.byMount = ordered.Delete(ss.byMount, uuid) }

// has reports whether the stage of a mount has exactly that content.
func (ss *Stages) has(uuid string, d Digest) bool { return d != Digest{} && ss.at(uuid).Digest == d }

func (ss *Stages) abandon(m *core.Machine, s stage) {
	if ss.remove(s.Mount); !isEnabled(m, s.Mount) {
		leases.CertificatesOf(m).Table.RemoveMount(s.Mount)
		removeGroupAliases(m, s.Accessor)
	}
}

func isEnabled(m *core.Machine, uuid string) bool { return m.Mounts.MountByUUID(uuid).Path != "" }

func (ss *Stages) Sweep(m *core.Machine) {
	if ordered.Len(ss.byMount) == 0 {
		return
	}
	for _, s := range ordered.Values(ss.byMount) {
		if s.Deadline <= m.Meta.At {
			ss.abandon(m, s)
			return
		}
	}
}

func (*Stages) BelongsTo() core.Side { return core.Data }

// Merge abandons all stages, because they were planned for another history.
func (ss *Stages) Merge(mg *core.RestoreMerge) {
	for _, s := range ordered.All(ss.byMount) {
		ss.abandon(mg.Restored, s)
	}
}

func (ss *Stages) Check(m *core.Machine) error {
	for uuid, s := range ordered.All(ss.byMount) {
		if err := s.entries.Check(m.Meta.Index); err != nil {
			return fmt.Errorf("stage of mount %q: %w", uuid, err)
		}
	}
	return core.CheckCounted("stages", ss.byMount, stage.footprint)
}

func (ss *Stages) Memory() []core.MemoryCount {
	return core.CountedAs("recoveries", func() int { return ordered.Weight(ss.byMount) })
}

// The kinds of the snapshot rows of stages.
const (
	RowStage        core.RowKind = 214
	RowStagedEntry  core.RowKind = 215
	RowStagedSecret core.RowKind = 216
)

func (ss *Stages) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowStage, "recovery_stages", func(row stageRow) error {
			return core.PutUnique(&ss.byMount, row.Mount, stage{stageRow: row}, stage.footprint)
		}),
		core.NewRowType(RowStagedEntry, "staged_entries", func(row core.StorageRow) error {
			return ss.restoreContent(&StageContent{Mount: row.Mount, Entries: []core.StorageRow{row}}, row.Version)
		}),
		core.NewRowType(RowStagedSecret, "staged_secrets", func(row kvstore.SecretRow) error {
			return ss.restoreContent(&StageContent{Mount: row.Mount, Secrets: []kvstore.SecretRow{row}}, 0)
		}),
	}
}

func (ss *Stages) restoreContent(c *StageContent, version uint64) error {
	s, exists := ordered.Get(ss.byMount, c.Mount)
	if !exists || !c.addTo(&s, version) {
		return fmt.Errorf("a staged row of mount %q is invalid, or has no stage", c.Mount)
	}
	ss.put(s)
	return nil
}

// frozenStages is an immutable copy of Stages.
type frozenStages []stage

func (ss *Stages) Freeze(*core.Machine) core.FrozenArea {
	return frozenStages(ordered.Values(ss.byMount))
}
func (frozenStages) Portable() core.FrozenArea { return nil }

func (f frozenStages) Rows() []core.RowSet {
	var headers []stageRow
	for _, s := range f {
		headers = append(headers, s.stageRow)
	}
	return []core.RowSet{
		core.RowsOf(RowStage, headers), core.RowsFrom(RowStagedEntry, f.entries), core.RowsFrom(RowStagedSecret, f.secrets),
	}
}

func (f frozenStages) entries(yield func(core.StorageRow) bool) {
	for _, s := range f {
		if !core.YieldEntries(s.Mount, s.entries, false, yield) {
			return
		}
	}
}

func (f frozenStages) secrets(yield func(kvstore.SecretRow) bool) {
	for _, s := range f {
		if !kvstore.YieldSecrets(s.Mount, s.secrets, yield) {
			return
		}
	}
}
