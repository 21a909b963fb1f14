package archiver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// objectBytes is the size after which an object takes no further entry.
	objectBytes = 8 << 20
	// reconnectInterval is how long a writer trusts what it knows of the store. The store may lose objects,
	// and after much longer a successor could have pruned the object that occupies the next number.
	reconnectInterval = 30 * time.Second
)

// shipper copies the applied part of the log to the archive.
type shipper struct {
	svc   *Service
	term  *term
	tasks *upkeep

	conn      connection
	archive   *archive.Archive // of the writer
	writer    *archive.Writer  // nil after an error
	connected time.Time
	writes    writeCheck

	end archive.Position // as it was last known
	// afterRestore is the first entry after the restored state at end. Raft leaves out the index before it.
	afterRestore uint64
	// failedDrill is the end of the last failed drill that this shipper has answered with a base.
	failedDrill token.Instant
}

func newShipper(t *term) *shipper { return &shipper{svc: t.svc, term: t, tasks: newUpkeep(t)} }

func (sh *shipper) close() {
	sh.tasks.close()
	sh.disconnect()
}

func (sh *shipper) disconnect() {
	sh.conn.close()
	sh.writer = nil
}

func (sh *shipper) status() fsm.ArchiveStatus {
	st := fsm.ArchiveStatus{Last: sh.end.To, LastBase: sh.end.LastBase, Error: sh.tasks.failure()}
	if sh.writes.err != nil {
		st.Error = sh.writes.err.Error()
	}
	if sh.end.AfterGap {
		st.LastGap = sh.end.From.At
	}
	if sh.end.Abandoned != "" {
		st.Error = "an unfinished command has marked the archive as abandoned: disable or move it again, " +
			"or keep it with `grove operator archive enable`"
	}
	return st
}

// step ships all that was applied before the call, and completes a change of the role.
func (sh *shipper) step(ctx context.Context, c fsm.ArchiveConfig) error {
	err := sh.attempt(ctx, c)
	if errors.Is(err, fs.ErrExist) { // an earlier leader, an earlier attempt or a successor was there
		err = sh.attempt(ctx, c)
	}
	if replaced, ok := errors.AsType[*archive.ReplacedError](err); ok {
		c.Successor = replaced.Successor
		return errors.Join(err, sh.svc.changeRole(ctx, c, fsm.RoleReplaced))
	}
	if err == nil && c.Role == fsm.RoleDemoting {
		return sh.svc.changeRole(ctx, c, fsm.RoleStandby)
	}
	return err
}

func (sh *shipper) attempt(ctx context.Context, c fsm.ArchiveConfig) (err error) {
	if sh.term.claimWasLost.Swap(false) {
		sh.distrustStore()
		sh.tasks.scrubSoon()
	}
	if sh.writer == nil || sh.conn.config != versionOf(c) || elapsed(sh.connected) > reconnectInterval {
		if err = sh.connect(ctx, c); err == nil {
			err = sh.repair(ctx)
		}
	}
	if err == nil && sh.tasks.damagedSpan.Load() == sh.writer.End().Span && sh.writer.Continues(sh.svc.logPosition().storeEpoch) {
		err = sh.beginSpan(ctx)
	}
	before := sh.end.To
	if err == nil {
		err = sh.ship(ctx, c)
		sh.end = sh.writer.End()
	}
	if err != nil {
		sh.disconnect()
		sh.writes.expire() // a write that has failed may still arrive
		return err
	}
	if sh.writes.isDue(sh.end.To != before) { // an idle cluster sends no write
		sh.writes.run(ctx, sh.archive) // the status has the error
	}
	if errors.Is(sh.writes.err, archive.ErrUnconditional) {
		sh.tasks.scrubSoon() // a delayed write may have replaced an object
	}
	sh.tasks.pruneIfDue(sh.archive, c)
	sh.tasks.scrubIfDue(sh.writer)
	return nil
}

// distrustStore makes the next step read the end of the archive again, and repair it.
func (sh *shipper) distrustStore() { sh.connected = time.Time{} }

func (sh *shipper) connect(ctx context.Context, c fsm.ArchiveConfig) error {
	s := sh.svc
	tenure, err := s.tenure(c)
	if err := cmp.Or(err, sh.conn.open(ctx, s, c)); err != nil {
		return err
	}
	withSeal := func() (*archive.Archive, error) {
		return s.open(ctx, c, archive.Keys{Unwrap: s.cfg.Seal.UnwrapSealKey})
	}
	if err := s.confirmTenure(ctx, sh.conn.store, tenure, withSeal); err != nil {
		return err
	}
	keys, err := s.withOwnKeys(c, archive.Keys{})
	if err != nil {
		return err
	}
	if sh.archive, err = archive.Open(ctx, sh.conn.store, keys); err != nil {
		return err
	}
	sh.writer, err = s.newWriter(ctx, sh.archive, c, tenure)
	sh.connected = time.Now()
	return err
}

// repair writes the files of the present keys again if the store has lost them. The last objects need no repair,
// because the new writer ships their entries again. A scrub finds all other damage.
func (sh *shipper) repair(ctx context.Context) error {
	if err := sh.setKeys(ctx); err != nil {
		return err
	}
	if sh.archive.HadNoKeyFiles() {
		sh.svc.cfg.Logger.Error("the store had lost the key files of the archive, and has those of the present keys "+
			"again: let no lifecycle rule or other job delete its objects", "location", sh.archive.URL())
	}
	o, err := sh.svc.writingKeys()
	if err != nil {
		return err
	}
	return sh.writer.RenewKeyFiles(ctx, o)
}

// errForked is wrapped if the archive has a log of this cluster that the local one does not continue.
var errForked = errors.New("the archive has writes of this cluster that its log lacks: a copy of the cluster " +
	"writes there, or this one has started from an earlier state. Keep those writes with `grove operator standby " +
	"follow` and `promote` on a new cluster, or leave them out with `grove operator archive enable -take-over` " +
	"(take_over=true)")

// newWriter returns a writer if the local log continues the archive, or may begin a timeline in it.
func (s *Service) newWriter(
	ctx context.Context, a *archive.Archive, c fsm.ArchiveConfig, t archive.Tenure,
) (*archive.Writer, error) {
	w, err := a.NewWriter(ctx, archive.WriterConfig{
		Tenure: t, Configuration: fmt.Sprint(versionOf(c)), TempDir: s.cfg.DataDir.Path(),
	})
	if err != nil {
		return nil, err
	}
	if end := w.End(); end.Cluster == t.Cluster && end.Claimant == "" && s.lacksWritesUpTo(end.LogEnd()) {
		return nil, fmt.Errorf("%w; the archive ends at %v", errForked, end.To)
	}
	return w, nil
}

// lacksWritesUpTo reports whether the local log is neither the one that this cluster has archived up to p,
// nor that of a later restore.
func (s *Service) lacksWritesUpTo(p archive.LogEnd) bool {
	at, mark := s.logPosition(), s.markOf(p.Index)
	differs := mark != p.Mark && mark != archive.Mark{} && p.Mark != archive.Mark{}
	return p.StoreEpoch > at.storeEpoch || p.StoreEpoch == at.storeEpoch && (p.Index > at.index || differs)
}

// logPosition is the end of the applied log.
type logPosition struct {
	index, storeEpoch uint64
	at                token.Instant
}

func (s *Service) logPosition() (p logPosition) {
	s.cfg.Replica.View(func(m *fsm.Machine) {
		p = logPosition{m.Index(), m.Maintenance().LastRestore().StoreEpoch, m.Now(0)}
	})
	return p
}

func (s *Service) readLog(index uint64) (l raft.Log, err error) {
	if err := s.cfg.Raft.Store().GetLog(index, &l); err != nil {
		return l, err
	}
	return l, raftlog.VerifyChecksum(&l)
}

// markOf returns zero for an entry that the log does not have.
func (s *Service) markOf(index uint64) archive.Mark {
	l, err := s.readLog(index)
	if err != nil {
		return archive.Mark{}
	}
	return markOf(&l)
}

func markOf(l *raft.Log) archive.Mark {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, l.Term))
	h.Write(l.Data)
	return archive.Mark(h.Sum(nil))
}

func (sh *shipper) ship(ctx context.Context, c fsm.ArchiveConfig) error {
	to, w := sh.svc.logPosition(), sh.writer
	if w.Continues(to.storeEpoch) && w.End().To.Index == to.index {
		return nil
	}
	var base *fsm.Frozen
	if w.Continues(to.storeEpoch) && sh.tasks.baseDue(sh.wantsBase(c, to.at)) {
		var err error
		if base, err = sh.svc.cfg.Replica.Freeze(); err != nil {
			return err
		}
		to.index, to.storeEpoch = base.Index(), base.LastRestore().StoreEpoch
		sh.failedDrill = c.Drills.Last.End
	}
	if err := sh.setKeys(ctx); err != nil {
		return err
	}
	if !w.Continues(to.storeEpoch) {
		base = nil
		if err := sh.beginTimeline(ctx, to.storeEpoch); err != nil {
			return err
		}
	}
	for w.Continues(to.storeEpoch) && w.End().To.Index < to.index {
		if err := sh.shipObject(ctx, to.index, base); err != nil {
			return err
		}
	}
	return nil
}

// wantsBase reports whether the interval of the bases is over, or a drill has failed since the last one. The
// moments after a new base do not depend on whatever object the drill could not use.
func (sh *shipper) wantsBase(c fsm.ArchiveConfig, now token.Instant) bool {
	last, drill := sh.writer.End().LastBase, c.Drills.Last
	return now.Sub(last) >= c.BaseInterval || drill.Error != "" && drill.End > last && drill.End != sh.failedDrill
}

// beginTimeline starts with the restored state if this leader has it, and otherwise after a gap.
func (sh *shipper) beginTimeline(ctx context.Context, storeEpoch uint64) error {
	r := sh.term.restored.Load()
	if r == nil || r.image == nil || r.image.LastRestore().StoreEpoch != storeEpoch {
		return sh.beginSpan(ctx)
	}
	if err := sh.writer.LinkKey(ctx, r.sealKey); err != nil {
		return err
	}
	err := sh.begin(ctx, r.image, archive.Mark{}, r.at)
	if err == nil {
		sh.afterRestore = r.firstEntry
		sh.term.restored.CompareAndSwap(r, nil)
	}
	return err
}

// beginSpan begins a timeline, or continues one after a gap, with the present state.
func (sh *shipper) beginSpan(ctx context.Context) error {
	f, err := sh.svc.cfg.Replica.Freeze()
	if err == nil {
		err = sh.setKeys(ctx)
	}
	if err != nil {
		return err
	}
	sh.afterRestore = 0
	return sh.begin(ctx, f, sh.svc.markOf(f.Index()), 0)
}

func (sh *shipper) begin(ctx context.Context, f *fsm.Frozen, mark archive.Mark, since token.Instant) error {
	err := sh.writer.Begin(ctx, f, mark, since)
	if err == nil {
		sh.tasks.damagedSpan.Store(0)
	}
	return err
}

// shipObject adds the next entries up to the index last. base is nil, or the state at that index.
func (sh *shipper) shipObject(ctx context.Context, last uint64, base *fsm.Frozen) error {
	entries, mark, size, err := sh.readEntries(last)
	if err != nil {
		sh.svc.cfg.Logger.Warn("the log no longer has the entries that the archive lacks: the archive gets a gap",
			"after", sh.writer.End().To, "error", err)
		return sh.beginSpan(ctx)
	}
	sh.tasks.shipped += size
	if base == nil || entries[len(entries)-1].Index != last {
		return sh.writer.Append(ctx, entries, mark)
	}
	upload, err := sh.writer.AppendWithBase(ctx, entries, mark, base)
	if err == nil {
		sh.tasks.uploadBase(upload)
	}
	return err
}

// readEntries returns at least one entry. It leaves out those that Raft does not pass to the machine.
func (sh *shipper) readEntries(last uint64) (entries []archive.Entry, mark archive.Mark, size int64, err error) {
	end := sh.writer.End()
	if end.Mark != mark && sh.svc.markOf(end.To.Index) != end.Mark {
		return nil, mark, 0, fmt.Errorf("entry %d is gone", end.To.Index) // and with it the proof of one history
	}
	var final raft.Log
	for i := max(end.To.Index+1, sh.afterRestore); i <= last && size < objectBytes && len(entries) < archive.MaxEntries; i++ {
		l, err := sh.svc.readLog(i)
		if err != nil {
			return nil, mark, 0, fmt.Errorf("entry %d: %w", i, err)
		}
		switch l.Type {
		case raft.LogCommand:
			entries, final = append(entries, archive.Entry{Index: i, Data: l.Data}), l
			size += int64(len(l.Data))
		case raft.LogConfiguration:
			entries, final = append(entries, archive.Entry{Index: i}), l
		}
	}
	if len(entries) == 0 {
		return nil, mark, 0, fmt.Errorf("the log has no entry up to %d", last)
	}
	return entries, markOf(&final), size, nil
}
