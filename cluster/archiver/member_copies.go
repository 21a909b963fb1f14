package archiver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

const (
	// surveyTimeout is how long a member has to describe its copy.
	surveyTimeout = 2 * time.Second
	// copyChunk is the most that one call returns of an object.
	copyChunk = 4 << 20
)

// copyOperation selects what a member does with its copy. The texts are on the wire.
type copyOperation string

const (
	callCopyStatus copyOperation = "status" // answers from memory
	callCopyEnd    copyOperation = "end"    // the same, but a node that has just started reads its folder
	callCopyList   copyOperation = "list"
	callCopyRead   copyOperation = "read" // returns no bytes for a missing object
)

// copyRequest is the argument of rpc.CallStandbyCopy.
type copyRequest struct {
	Operation copyOperation
	Copy      copyID
	Name      string
	Offset    int64
}

// ServeCopy answers a member's request for the copy of this node. The objects travel encrypted, as they are stored.
func (s *Service) ServeCopy(ctx context.Context, arg []byte) ([]byte, error) {
	var ask copyRequest
	if err := json.Unmarshal(arg, &ask); err != nil {
		return nil, rpc.RefusedError("malformed request for a copy of the archive")
	}
	if ask.Operation == callCopyEnd {
		if err := s.cfg.Node.Barrier(ctx); err != nil {
			return nil, err
		}
	}
	c := s.config()
	if ask.Copy == "" || ask.Copy != copyIDOf(c) {
		return nil, rpc.RefusedError("the node does not follow this archive yet")
	}
	store, err := archive.OpenStore(fsm.ArchiveLocation{PathPrefix: s.copyDir(ask.Copy)}, "", nil)
	switch st := s.localCopy(c); {
	case err != nil:
		return nil, err
	case ask.Operation == callCopyEnd && st.Last.Timeline == 0:
		st.Last = s.endOfCopy(ctx, c, store)
		return json.Marshal(st)
	case ask.Operation == callCopyEnd, ask.Operation == callCopyStatus:
		return json.Marshal(st)
	case ask.Operation == callCopyList && fs.ValidPath(ask.Name):
		names, err := store.List(ctx, ask.Name)
		return []byte(strings.Join(names, "\n")), err
	case ask.Operation == callCopyRead && fs.ValidPath(ask.Name):
		return readChunk(store.URL(ask.Name), ask.Offset)
	}
	return nil, rpc.RefusedError("unknown operation or name in a request for a copy of the archive")
}

// endOfCopy returns the last moment that a folder seems to have, or zero. Only a replay tells for sure.
func (s *Service) endOfCopy(ctx context.Context, c fsm.ArchiveConfig, store archive.Store) (end fsm.ArchiveMoment) {
	a, err := s.openWithStandbyKeys(ctx, c, store)
	if err != nil {
		return end
	}
	timelines, _ := a.Timelines(ctx) // the copy has one span, or none after an error
	for _, t := range timelines {
		end = t.Spans[0].To
	}
	return end
}

func readChunk(file string, offset int64) ([]byte, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) && offset == 0 {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, offset, copyChunk))
}

// memberCopy is the copy of one member, which may be this node.
type memberCopy struct {
	fsm.StandbyCopy
	store memberStore
}

// surveyCopies asks all members for their copies, and returns the newest first.
func (s *Service) surveyCopies(ctx context.Context, c fsm.ArchiveConfig, op copyOperation) []memberCopy {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	members := s.cfg.Raft.Servers()
	copies := make([]memberCopy, len(members))
	var calls sync.WaitGroup
	for i, member := range members {
		calls.Go(func() {
			m := &copies[i]
			m.store = memberStore{svc: s, member: member, id: copyIDOf(c)}
			out, err := m.store.call(ctx, copyRequest{Operation: op})
			if err := cmp.Or(err, json.Unmarshal(out, &m.StandbyCopy)); err != nil {
				m.StandbyCopy = fsm.StandbyCopy{Node: string(member.ID), Error: err.Error(), Silent: true}
			}
		})
	}
	calls.Wait()
	slices.SortStableFunc(copies, func(a, b memberCopy) int { return archive.CompareMoments(b.Last, a.Last) })
	return copies
}

// Copies describes the copies of all members of a standby.
func (s *Service) Copies(ctx context.Context) (all []fsm.StandbyCopy) {
	for _, m := range s.surveyCopies(ctx, s.config(), callCopyStatus) {
		all = append(all, m.StandbyCopy)
	}
	slices.SortFunc(all, func(a, b fsm.StandbyCopy) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// openWithStandbyKeys opens a copy. The result needs no Close.
func (s *Service) openWithStandbyKeys(
	ctx context.Context, c fsm.ArchiveConfig, store archive.Store,
) (*archive.Archive, error) {
	keys, err := s.standbyKeys(c)
	if err != nil {
		return nil, err
	}
	return archive.Open(ctx, store, keys)
}

// memberStore is an archive.Store that reads the copy of a member, and takes no writes.
type memberStore struct {
	svc    *Service
	member raft.Server
	id     copyID
}

func (m memberStore) call(ctx context.Context, ask copyRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.RequestTimeout)
	defer cancel()
	ask.Copy = m.id
	arg, _ := json.Marshal(ask) // it holds only texts and numbers
	return m.svc.cfg.CallMember(ctx, m.member, rpc.CallStandbyCopy, arg)
}

func (m memberStore) Get(ctx context.Context, name string) (data []byte, _ error) {
	for {
		chunk, err := m.call(ctx, copyRequest{Operation: callCopyRead, Name: name, Offset: int64(len(data))})
		switch data = append(data, chunk...); {
		case err != nil:
			return nil, err
		case len(data) == 0:
			return nil, fmt.Errorf("reading %s: %w", m.URL(name), fs.ErrNotExist)
		case len(chunk) < copyChunk:
			return data, nil
		}
	}
}

func (m memberStore) List(ctx context.Context, folder string) ([]string, error) {
	names, err := m.call(ctx, copyRequest{Operation: callCopyList, Name: folder})
	return strings.Fields(string(names)), err
}

func (m memberStore) URL(name string) string {
	return fmt.Sprintf("%s on node %s", path.Join(CopyFolder, string(m.id), "archive", name), m.member.ID)
}

func (memberStore) Close()                                        {}
func (memberStore) Init(context.Context) error                    { return errors.ErrUnsupported }
func (memberStore) Create(context.Context, string, []byte) error  { return errors.ErrUnsupported }
func (memberStore) Replace(context.Context, string, []byte) error { return errors.ErrUnsupported }
func (memberStore) Delete(context.Context, string) error          { return errors.ErrUnsupported }

func (memberStore) Upload(context.Context, string, *io.SectionReader) error {
	return errors.ErrUnsupported
}

func (memberStore) ListVersions(context.Context, string) ([]archive.Listed, error) {
	return nil, errors.ErrUnsupported
}
