package archive

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

// TempPattern matches the temporary files of a Writer.
const TempPattern = "archive-*.tmp"

// ErrForeign is wrapped if the archive belongs to another cluster, which has not replaced this one.
var ErrForeign = errors.New("another cluster writes to the archive")

// WriterConfig describes a writer.
type WriterConfig struct {
	Tenure Tenure
	// Configuration identifies the present settings of the cluster's archive. Abandon needs it.
	Configuration string
	// TempDir holds a base during its upload, encrypted. It is "" for the directory of the system.
	TempDir string
}

// Writer adds objects to the end of the chain. After an error, the end is unknown, and the caller needs
// a new Writer. An error that wraps fs.ErrExist means that another one has added an object.
type Writer struct {
	archive *Archive
	cfg     WriterConfig
	key     seal.Key
	end     *object // nil while the chain is empty
}

// NewWriter finds the end of the chain. It fails with a ReplacedError, ErrUnclaimed or ErrForeign unless the
// cluster has written that. CheckTenure must precede it, and the caller must call SetKeys before it writes.
func (a *Archive) NewWriter(ctx context.Context, cfg WriterConfig) (*Writer, error) {
	w := &Writer{archive: a, cfg: cfg}
	err := w.findEnd(ctx)
	if err == nil {
		err = w.checkEnd()
	}
	if err != nil {
		return nil, err
	}
	return w, nil
}

// checkEnd compares the tenure of w with that of the last object.
func (w *Writer) checkEnd() error {
	if w.end == nil {
		return nil
	}
	own, last := w.cfg.Tenure, w.end.Tenure
	if last.Cluster != own.Cluster && last.ClaimKey != own.ClaimKey {
		return fmt.Errorf("%w at %s: its last writer is cluster %s", ErrForeign, w.archive.URL(), last.Cluster)
	}
	return own.compareWith(last.Cluster, last.Since)
}

// End returns the position after the last object. It is zero if the chain is empty.
func (a *Archive) End(ctx context.Context) (Position, error) {
	w := &Writer{archive: a}
	err := w.findEnd(ctx)
	return w.End(), err
}

func (w *Writer) findEnd(ctx context.Context) error {
	last, err := w.archive.lastNumber(ctx)
	if err == nil && last > 0 {
		if w.end, err = w.archive.readObject(ctx, last); err == nil {
			w.end.Entries = nil
		}
	}
	return err
}

// End returns the position after the last object. It is zero if the chain is empty.
func (w *Writer) End() Position {
	if w.end == nil {
		return Position{}
	}
	return w.end.Position
}

// SetKeys chooses the key of the next objects, and stores the key files that the archive lacks.
func (w *Writer) SetKeys(ctx context.Context, o Openers) error {
	files := o.files()
	if w.end != nil && w.end.key != o.Key {
		files = append(files, linkFile(w.end.key, o.Key))
	}
	w.archive.learn(o.Key)
	w.key = o.Key
	return w.archive.publish(ctx, files...)
}

// RenewKeyFiles replaces the files that give the key of o to its seal and its unseal keys, if they are
// altered.
func (w *Writer) RenewKeyFiles(ctx context.Context, o Openers) error {
	for _, f := range o.files() {
		_, err := w.archive.readKeyFile(ctx, f.name())
		if isDamage(err) {
			err = w.archive.replaceKeyFile(ctx, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// EndsWithKey reports whether the last object is encrypted with key. It is true for an empty chain.
func (w *Writer) EndsWithKey(key seal.Key) bool { return w.end == nil || w.end.key == key }

// LinkKey lets the key of SetKeys open an earlier one, which the states of some moments need although it
// encrypts no object.
func (w *Writer) LinkKey(ctx context.Context, earlier seal.Key) error {
	if earlier.IsZero() || earlier == w.key {
		return nil
	}
	w.archive.learn(earlier)
	return w.archive.publish(ctx, linkFile(earlier, w.key))
}

// Continues reports whether a state with that store epoch belongs to the timeline at the end.
func (w *Writer) Continues(storeEpoch uint64) bool {
	end := w.End()
	return end.Cluster == w.cfg.Tenure.Cluster && end.StoreEpoch == storeEpoch && end.Claimant == ""
}

// Begin uploads a base and begins a span with it: after a gap if the state continues the timeline, and
// otherwise in a new timeline. mark is that of the state's last entry, and zero if no entry has followed
// a restore. since is the time at which that restore has installed the state, or 0.
func (w *Writer) Begin(ctx context.Context, f *fsm.Frozen, mark Mark, since token.Instant) error {
	h, epoch := f.Header(), f.LastRestore().StoreEpoch
	moment := fsm.ArchiveMoment{Timeline: w.End().To.Timeline, Index: h.Index, At: max(h.At, since)}
	if !w.Continues(epoch) {
		moment.Timeline++
	}
	o := &object{Base: w.nextBase(moment), Position: Position{
		Cluster: w.cfg.Tenure.Cluster, StoreEpoch: epoch, Span: w.nextNumber(), From: moment, To: moment, Mark: mark,
		AfterGap: w.Continues(epoch) || w.lacksMomentsBefore(h.Index, since),
		LastBase: moment.At, Abandoned: w.keptAbandonment(),
		Restored: w.end != nil && epoch != 0 && !w.Continues(epoch) && mark == Mark{},
	}}
	if _, err := w.baseUpload(o.Base, f)(ctx); err != nil {
		return err
	}
	return w.append(ctx, o)
}

// lacksMomentsBefore reports whether the cluster may have had states between the end and a base. A restored
// state has the index of the last entry before it.
func (w *Writer) lacksMomentsBefore(index uint64, restored token.Instant) bool {
	end := w.End()
	return w.end != nil && (restored == 0 || w.Continues(end.StoreEpoch) && index != end.To.Index)
}

// Append adds the entries that follow the end of the span. It sets their times, and mark is that of the
// last one.
func (w *Writer) Append(ctx context.Context, entries []Entry, mark Mark) error {
	return w.append(ctx, w.objectOf(entries, mark))
}

// Abandon tells readers that the cluster is about to go on without this archive. Later objects repeat that,
// also those of the next leader, until a writer has another Configuration.
func (w *Writer) Abandon(ctx context.Context) error {
	if w.end == nil {
		return nil
	}
	o := &object{Position: w.End()}
	o.Position.Abandoned, w.key = w.cfg.Configuration, w.end.key
	return w.append(ctx, o)
}

// keptAbandonment returns the Position.Abandoned of the next object.
func (w *Writer) keptAbandonment() string {
	if w.End().Abandoned == w.cfg.Configuration {
		return w.cfg.Configuration
	}
	return ""
}

// BaseUpload uploads a base and returns its size. It may run while its Writer goes on.
type BaseUpload func(context.Context) (size int64, err error)

// AppendWithBase is Append for entries that lead to the state f, which becomes a base.
func (w *Writer) AppendWithBase(ctx context.Context, entries []Entry, mark Mark, f *fsm.Frozen) (BaseUpload, error) {
	o := w.objectOf(entries, mark)
	if f.Index() != o.Position.To.Index {
		return nil, fmt.Errorf("a base of index %d after entry %d", f.Index(), o.Position.To.Index)
	}
	o.Base, o.Position.LastBase = w.nextBase(o.Position.To), o.Position.To.At
	return w.baseUpload(o.Base, f), w.append(ctx, o)
}

func (w *Writer) objectOf(entries []Entry, mark Mark) *object {
	o := &object{Position: w.End(), Entries: entries}
	o.Position.Abandoned = w.keptAbandonment()
	for i := range entries {
		to := &o.Position.To
		to.Index, to.At, o.Position.Mark = entries[i].Index, max(to.At, fsm.EntryTime(entries[i].Data)), mark
		entries[i].At = to.At
	}
	return o
}

func (w *Writer) nextNumber() uint64 {
	if w.end == nil {
		return 1
	}
	return w.end.number + 1
}

func (w *Writer) nextBase(m fsm.ArchiveMoment) string {
	return baseName{w.nextNumber(), m.Index, m.At, rand.Text()[:8]}.String()
}

func (w *Writer) append(ctx context.Context, o *object) error {
	if o.number, o.key, o.Tenure = w.nextNumber(), w.key, w.cfg.Tenure; w.end != nil {
		o.Previous = w.end.hash
	}
	name := chainName(o.number)
	if err := o.check(); err != nil || len(o.Entries) > MaxEntries || o.key.IsZero() || o.Tenure.ClaimKey.IsZero() {
		return errors.Join(fmt.Errorf("refusing to write an invalid %s", name), err)
	}
	data, err := o.encode()
	if err == nil {
		err = createIfMissing(ctx, w.archive.store, name, data)
	}
	if err == nil {
		o.hash, o.Entries, w.end = sha256.Sum256(data), nil, o
	}
	return err
}

// createIfMissing looks for the name first, because a bucket can begin to ignore the condition of
// Store.Create at any time. A former writer would then replace all objects of the next one.
func createIfMissing(ctx context.Context, store Store, name string, data []byte) error {
	switch _, err := store.Get(ctx, name); {
	case err == nil:
		return fmt.Errorf("creating %s: %w", store.URL(name), fs.ErrExist)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return store.Create(ctx, name, data)
}

func (w *Writer) baseUpload(name string, f *fsm.Frozen) BaseUpload {
	key := w.key
	return func(ctx context.Context) (int64, error) {
		file, err := os.CreateTemp(w.cfg.TempDir, TempPattern)
		if err != nil {
			return 0, err
		}
		defer os.Remove(file.Name())
		defer file.Close()
		buffered := bufio.NewWriterSize(file, 1<<20)
		buffered.Write(objectPrefix(key)) // Flush reports the error
		stream := seal.DiskKey(key).NewWriter(buffered, objectContext(key, name))
		err = snapshot.Write(snapshotstore.NewWriter(stream, ctx.Done()), f)
		if err := errors.Join(err, stream.Close(), buffered.Flush()); err != nil {
			return 0, fmt.Errorf("writing a base snapshot: %w", err)
		}
		size, err := file.Seek(0, io.SeekCurrent)
		if err != nil {
			return 0, err
		}
		return size, w.archive.store.Upload(ctx, name, io.NewSectionReader(file, 0, size))
	}
}
