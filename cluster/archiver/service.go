package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/internal/plugindir"
)

// Node is the read and write path of cluster.Node.
type Node interface {
	Barrier(context.Context) error
	Propose(context.Context, fsm.Command) (fsm.Result, error)
}

// Config holds the dependencies of a Service. All fields are required.
type Config struct {
	Logger   hclog.Logger
	Node     Node
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Proposer *propose.Proposer
	DataDir  *datadir.Lock
	// PluginDirectory is the folder that is refused as a new location.
	PluginDirectory plugindir.Dir
	Now             func() time.Time // cluster time
	RealNow         func() time.Time

	Keyring  backup.Keys
	SealKeys func() seal.Keys
	Seal     *seal.Keeper
	// GivenSealKey is the seal key in the configuration of the node, or zero.
	GivenSealKey seal.Key
	// Openers describes the seal key of the local replica.
	Openers func() (archive.Openers, error)
	// Install is backup.Service.Install.
	Install func(context.Context, *fsm.Machine, backup.Installation) (fsm.RestoreReport, error)
	// CallMember makes a call to a member, which may be this node.
	CallMember func(ctx context.Context, member raft.Server, kind byte, arg []byte) ([]byte, error)
	// Freshness returns the age of the replica, and when it last became current after MaxInterruption.
	Freshness func() (age time.Duration, resumed time.Time)
	// Recovered returns when the replica last became current after a ShortInterruption or a longer one.
	Recovered func() time.Time
}

// Service is the archive's part of a node.
type Service struct {
	cfg   Config
	term  atomic.Pointer[term] // nil while this node does not lead
	fence fence
	calls detach.Detacher // to all stores

	copied atomic.Pointer[copyProgress] // nil before the first step of KeepCopy

	unloggedToken chan struct{} // wakes LogAfterUnloggedTokens
}

// New returns a Service. Its owner runs WatchClaims, KeepCopy and LogAfterUnloggedTokens, and Lead and
// NoteLostFollowers while the node leads.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, unloggedToken: make(chan struct{}, 1)}
	s.fence.wanted = make(chan struct{}, 1)
	s.fence.last.Store(&look{outdated: make(chan struct{})})
	return s
}

// config returns the configuration in the local replica.
func (s *Service) config() (c fsm.ArchiveConfig) {
	s.cfg.Replica.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	return c
}

func (s *Service) clusterID() (id string) {
	s.cfg.Replica.View(func(m *fsm.Machine) { id = m.ClusterIdentity().ClusterID })
	return id
}

// ErrDisabled is the error for a cluster without an archive.
var ErrDisabled = fsm.Errorf(fsm.Invalid, "this cluster has no archive: see `grove operator archive enable`")

// Open opens an archive with the operator's keys, those of this cluster, and its seal.
func (s *Service) Open(ctx context.Context, access fsm.ArchiveAccess) (*archive.Archive, error) {
	c := s.config()
	if !access.Location.IsZero() {
		c.Location = access.Location
	} else if !c.Enabled() {
		return nil, ErrDisabled
	}
	keys, err := givenKeys(access)
	if err != nil {
		return nil, err
	}
	keys.Unwrap = s.cfg.Seal.UnwrapSealKey
	return s.open(ctx, c, keys)
}

// givenKeys returns the keys that an operator has supplied.
func givenKeys(access fsm.ArchiveAccess) (archive.Keys, error) {
	keys := archive.Keys{Unseal: access.UnsealKeys}
	for _, text := range access.SealKeys {
		key, err := seal.ParseKey(text)
		if err != nil {
			return keys, fsm.Errorf(fsm.Invalid, "seal_keys: %v", err)
		}
		keys.Seal = append(keys.Seal, key)
	}
	return keys, nil
}

func (s *Service) open(ctx context.Context, c fsm.ArchiveConfig, keys archive.Keys) (*archive.Archive, error) {
	keys, err := s.withOwnKeys(c, keys)
	if err != nil {
		return nil, err
	}
	store, err := s.openStore(ctx, c.Location)
	if err != nil {
		return nil, err
	}
	return archive.Open(ctx, store, keys)
}

// withOwnKeys adds the keys that this cluster holds to the given ones.
func (s *Service) withOwnKeys(c fsm.ArchiveConfig, keys archive.Keys) (archive.Keys, error) {
	own := s.cfg.SealKeys()
	keys.Seal = append(slices.Concat(keys.Seal, own.Others), own.Current)
	if len(c.SealKeys) > 0 {
		stored, err := s.cfg.Keyring.Open(c.SealKeys, []byte(fsm.ArchiveSealKeysContext))
		if err != nil || len(stored)%seal.KeyLength != 0 {
			return keys, errors.Join(errors.New("the stored keys of the archive cannot be decrypted"), err)
		}
		for key := range slices.Chunk(stored, seal.KeyLength) {
			keys.Seal = append(keys.Seal, seal.Key(key))
		}
	}
	return keys, nil
}

func (s *Service) openStore(ctx context.Context, l fsm.ArchiveLocation) (archive.Store, error) {
	var secret []byte
	if l.S3 != nil && l.S3.AccessKeyID != "" {
		var err error
		if secret, err = s.cfg.Keyring.Open(l.S3.Secret, []byte(fsm.ArchiveSecretContext)); err != nil {
			return nil, fmt.Errorf("aws_secret_access_key cannot be decrypted, so configure it again: %w", err)
		}
	}
	// Opening a bucket reads the files of AWS in the home directory.
	place := s.calls.At("the source of the credentials for " + l.PathPrefix)
	store, err := detach.Call(ctx, place, detach.CallTimeout, func(context.Context) (archive.Store, error) {
		return archive.OpenStore(l, string(secret), os.Getenv)
	})
	if err != nil {
		return nil, err
	}
	return archive.Detached(store, &s.calls), nil
}

// untilMoved returns a context that ends soon after the cluster has left a location, so that a store
// that hangs does not delay the work at the next one.
func (s *Service) untilMoved(ctx context.Context, from fsm.ArchiveLocation) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(stepInterval, func() { // most work ends earlier, and needs no goroutine
		for ctx.Err() == nil && s.config().Location.SamePlace(from) {
			task.Sleep(ctx, stepInterval)
		}
		cancel()
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}

var errConfigChanged = errors.New("the configuration of the archive has changed meanwhile: try again")

// putConfig replicates a configuration and a setup, unless the configuration has changed since c was read.
func (s *Service) putConfig(ctx context.Context, c fsm.ArchiveConfig, setup fsm.ArchiveSetup) error {
	r, err := s.cfg.Node.Propose(ctx, &fsm.PutArchive{Config: c, Setup: setup})
	if err == nil && r.Stale {
		return errConfigChanged
	}
	return cmp.Or(err, r.Err())
}

// putSetup replicates a setup with whatever configuration the cluster has.
func (s *Service) putSetup(ctx context.Context, setup fsm.ArchiveSetup) error {
	err := s.putConfig(ctx, s.config(), setup)
	if errors.Is(err, errConfigChanged) && s.cfg.Node.Barrier(ctx) == nil { // a handover runs beside the follower
		return s.putConfig(ctx, s.config(), setup)
	}
	return err
}

// changeRole replicates a role, unless the configuration has changed since c was read.
func (s *Service) changeRole(ctx context.Context, c fsm.ArchiveConfig, role fsm.ArchiveRole) error {
	c.Role = role
	r, err := s.cfg.Node.Propose(ctx, &fsm.PutArchive{Config: c})
	if err != nil || r.Stale {
		return err
	}
	s.cfg.Logger.Warn("the role of this cluster has changed", "role", role, "successor", c.Successor)
	return r.Err()
}

// elapsed returns the time since t. It uses both clocks, because the monotonic one stops while a machine
// is suspended, and the wall clock can be set back.
func elapsed(t time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(t), now.Round(0).Sub(t))
}
