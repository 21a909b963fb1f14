// Package membership is the leader's side of adding, promoting and removing servers. Changes of the
// Raft configuration happen one at a time, and each rechecks its conditions under the lock. Every
// change of the voters goes through changeVoters, which refuses one that would cost the quorum.
//
// raft-autopilot decides about promotions and dead servers, by the rules that operators know from
// Consul and Vault, and by those of package zone. An address belongs to the member that answers there
// with its certificate. A restart is not a membership change.
//
// # Full disks
//
// Each log keeps a reserve of disk space. When the voters whose disks are not full are no longer a
// quorum, the leader refuses writes, so that the reserves remain (full_disks.go). Elections and
// reads therefore keep working on full disks. Serving reads without a leader would not be safe:
// a node could not tell whether the last entries of its log were acknowledged.
package membership

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// ChangeTimeout bounds one change of the configuration.
const ChangeTimeout = 10 * time.Second

// Config holds the dependencies of a Service. All fields are required.
type Config struct {
	Logger               hclog.Logger
	Tasks                *task.Group
	Replica              *replica.Replica
	Raft                 *localraft.Handle
	Leader               *leadership.Tracker
	Info                 *nodeinfo.Client
	Proposer             *propose.Proposer
	AddressTakeoverDelay time.Duration // see cluster.Tuning
	// ClusterID returns the ID of the local cluster.
	ClusterID func() string
	// ConfirmLeadership returns nil if a majority of the voters confirms this leader now.
	ConfirmLeadership func() error
}

// Service changes the Raft configuration while this node leads.
type Service struct {
	cfg       Config
	reports   Reports
	room      roomGuard
	autopilot atomic.Pointer[Autopilot] // of the last term in which this node led

	// joinMu is read-locked while a node is admitted. It is taken before changeMu.
	joinMu sync.RWMutex
	// changeMu is held from reading the Raft configuration until its change is done. Raft's own
	// guard, prevIndex, cannot be used because GetConfiguration returns no index.
	changeMu sync.Mutex
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, room: roomGuard{pollNow: make(chan struct{}, 1)}}
}

// Reports returns the latest reports of the members.
func (svc *Service) Reports() *Reports { return &svc.reports }

// Autopilot returns the autopilot of the last term in which this node led, or nil.
func (svc *Service) Autopilot() *Autopilot { return svc.autopilot.Load() }

// JoinLock returns the lock that blocks joins. Each step of a CA rotation holds it.
func (svc *Service) JoinLock() *sync.RWMutex { return &svc.joinMu }

// ChangeLock returns the lock that blocks all changes of the configuration. A restore holds it.
func (svc *Service) ChangeLock() sync.Locker { return &svc.changeMu }

// settings returns the replicated settings of the autopilot.
func (svc *Service) settings() (a fsm.Autopilot) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { a = m.Membership().Autopilot() })
	return a
}

// membershipError maps Raft's errors that guarantee no effect to rpc.ErrNotLeader.
func membershipError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) {
		return rpc.ErrNotLeader
	}
	return err
}
