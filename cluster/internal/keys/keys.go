// Package keys rotates the keys of a cluster, and keeps them under the seal of this node. Package seal
// has the cryptography.
//
//	DataKeys    encrypt the secrets in the state, and are stored there under the seal key
//	SealKeys    the seal key, which each member has in its credentials; the key services that wrap it
//	UnsealKeys  the operators' shares, which admit nodes and open snapshots and the seal "shamir"
//	Migration   the seal of this node's credentials, when its configuration changes
//
// Contract: no secret reaches the log in clear. Every member stores a new seal key before the entry that
// activates it. A rekey ends the old unseal keys only after the operator has the new ones. Each step on
// disk replaces the credentials atomically, so a node starts after a crash at any moment. The exported
// types are safe for concurrent use.
//
// # Decisions
//
// A rekey ends the old unseal keys only after its response, so that a crash never leaves keys that
// nobody has (rekey.go).
package keys

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// Config holds the dependencies of a Service. All fields but GivenSealKey are required.
type Config struct {
	Logger  hclog.Logger
	Tasks   *task.Group
	Rand    io.Reader
	DataDir string
	Seal    *seal.Keeper
	// GivenSealKey is the seal key in the node's configuration.
	GivenSealKey seal.Key
	Credentials  *peertls.Store
	Migration    *Migration

	Replica  *replica.Replica
	Raft     *localraft.Handle
	Leader   *leadership.Tracker
	RPC      *rpc.Transport
	Info     *nodeinfo.Client
	Proposer *propose.Proposer
	// MembershipLock excludes restores and changes of the members.
	MembershipLock sync.Locker

	// Now returns the cluster time.
	Now func() time.Time
	// Barrier returns when the local replica has every acknowledged write.
	Barrier func(ctx context.Context) error
	// WaitIndex returns when the local replica has applied a log index.
	WaitIndex func(ctx context.Context, index uint64) error
	// Propose replicates a command from any member.
	Propose func(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// ProposeAndWait also waits for the local replica, and returns a refusal as an error.
	ProposeAndWait func(ctx context.Context, c fsm.Command) error
	// CallMembers returns the first successful answer of another member.
	CallMembers func(ctx context.Context, kind byte, arg []byte) ([]byte, error)
	// VerifyArchive fails unless the archive of the log is current.
	VerifyArchive func(ctx context.Context) error
}

// Service is the part of one node.
type Service struct {
	Data   *DataKeys
	Seal   *SealKeys
	Unseal *UnsealKeys

	cfg *Config
}

// New returns a Service. It starts no goroutine.
func New(cfg Config) *Service {
	ring := seal.NewWithKeys(cfg.Replica.View, cfg.Credentials.SealKeys, cfg.Rand)
	sealKeys := &SealKeys{cfg: &cfg}
	return &Service{
		Data: &DataKeys{cfg: &cfg, keyring: ring}, Seal: sealKeys, Unseal: newUnsealKeys(&cfg, ring, sealKeys), cfg: &cfg,
	}
}

// StartSealLoops starts the loops that keep the credentials in line with the configuration, with rotations
// and with rekeys. A member calls it once, when Raft runs. The loops belong to Config.Tasks.
func (s *Service) StartSealLoops() {
	tasks, shamirSeal := s.cfg.Tasks, s.Unseal.shamirSeal
	ctx := tasks.Context()
	tasks.Go(func() { s.Seal.followRotation(ctx) })
	tasks.Go(func() { s.cfg.Migration.run(ctx, s.cfg.Replica, shamirSeal.former.prepareFirstSeal) })
	tasks.Go(func() { s.Seal.watchSnapshotSeal(ctx) })
	tasks.Go(func() { shamirSeal.former.run(ctx) })
	tasks.Go(func() { shamirSeal.run(ctx) })
}

// Calls returns the handlers of the calls that the members make for their keys.
func (s *Service) Calls() map[byte]rpc.Handler {
	return map[byte]rpc.Handler{
		rpc.CallRotateSealKey:    s.cfg.Raft.RequireMember(s.Seal.serveRotate),
		rpc.CallStoreSealKey:     s.Seal.serveStore,
		rpc.CallFetchSealKey:     s.Seal.serveFetch,
		rpc.CallActivateSealKey:  s.Seal.serveActivate,
		rpc.CallCheckSeal:        s.Seal.serveCheck,
		rpc.CallSealStatus:       s.cfg.Raft.RequireMember(s.Seal.serveStatus),
		rpc.CallFollowUnsealKeys: s.Unseal.serveFollow,
	}
}

// AddFirstDataKey creates the keyring of a new cluster, so that encryption works and snapshots
// carry the wrapped seal key from the start.
func (s *Service) AddFirstDataKey(ctx context.Context) error {
	k, err := s.Data.keyring.Mint()
	if err == nil && k.Term == 1 { // otherwise RotateWhenDue has added it
		err = s.cfg.ProposeAndWait(ctx, &fsm.AddKey{Key: k})
	}
	if err != nil {
		return err
	}
	c, err := s.Seal.wrappedKeyUpdate(ctx)
	if c == nil {
		return err
	}
	return s.cfg.ProposeAndWait(ctx, c)
}

// ArchiveOpeners returns the seal key of the local replica, in the forms that open its snapshots.
func (s *Service) ArchiveOpeners() (o archive.Openers, err error) {
	var ring *keyring.Ring
	var k fsm.UnsealKeys
	s.cfg.Replica.View(func(m *fsm.Machine) { ring, k = m.Keyring(), m.UnsealKeys() })
	key, held := s.cfg.Credentials.SealKeys().Find(ring.Last().Seal)
	if !held {
		return o, fsm.Errorf(fsm.Unavailable, "this node does not have the seal key yet: try again in a moment")
	}
	o = archive.Openers{Key: key, Wrapped: ring.Wrapped}
	for i, set := range k.Sets() {
		escrow := []keyring.Escrow{k.Escrow, k.NextEscrow}[i]
		if escrow.IsZero() {
			continue
		}
		r := seal.Recipient{Keys: set}
		if r.Authenticator, err = s.Data.keyring.Open(set.Authenticator, []byte(authenticatorContext)); err != nil {
			return o, err
		}
		o.Unseal = append(o.Unseal, archive.UnsealOpener{Recipient: r, Escrow: escrow})
	}
	return o, nil
}

func isFSMError(err error) bool {
	var e *fsm.Error
	return errors.As(err, &e)
}
