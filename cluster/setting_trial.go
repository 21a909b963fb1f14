package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/detach"
)

const (
	// trialTimeout bounds a member's trial of a setting.
	trialTimeout = 8 * time.Second
	// trialWait is longer, so that a store that hangs counts as a failure, and not as a silent member.
	trialWait = trialTimeout + 4*time.Second
)

// TryArchive has every member read the archive of a configuration that is not stored yet. Each text of the
// results names a member and a reason. Members that are down, or run a release without trials, are untested.
func (n *Node) TryArchive(ctx context.Context, c fsm.ArchiveConfig) (failed, untested []string) {
	arg, _ := json.Marshal(c) // it holds only texts and numbers
	return n.tryOnMembers(ctx, rpc.CallTryArchive, arg)
}

func (n *Node) tryArchive(ctx context.Context, arg []byte) error {
	var c fsm.ArchiveConfig
	if err := json.Unmarshal(arg, &c); err != nil {
		return err
	}
	return n.archiver.CheckAccess(ctx, c)
}

// AuditProbe tests changes of the audit devices on one node.
type AuditProbe interface {
	// Probe returns an error if a new device does not work.
	Probe(d audit.Device, requestID string) error
	// CheckDisable returns an error if the node would stop serving without the device at path.
	CheckDisable(path string) error
}

// auditProber tests audit devices for other members.
type auditProber struct {
	probe atomic.Pointer[AuditProbe] // nil without a broker
	calls detach.Detacher
}

// auditTrial is the argument of rpc.CallTryAudit.
type auditTrial struct {
	Device    audit.Device
	RequestID string
	Disable   string // the path of a device to disable, in place of the other fields
}

// SetAuditProbe sets the tests that this node runs for TryAuditDevice and TryDisableAudit.
func (n *Node) SetAuditProbe(probe AuditProbe) { n.audit.probe.Store(&probe) }

// TryAuditDevice has the other members test a device that is not stored yet. The results are those of TryArchive.
func (n *Node) TryAuditDevice(ctx context.Context, d audit.Device, requestID string) (failed, untested []string) {
	arg, _ := json.Marshal(auditTrial{Device: d, RequestID: requestID}) // it holds only texts and numbers
	return n.tryOnMembers(ctx, rpc.CallTryAudit, arg)
}

// TryDisableAudit asks all members whether they can serve without a device. The results are those of TryArchive.
func (n *Node) TryDisableAudit(ctx context.Context, path string) (failed, untested []string) {
	arg, _ := json.Marshal(auditTrial{Disable: path}) // it holds only texts and numbers
	return n.tryOnMembers(ctx, rpc.CallTryAudit, arg)
}

func (n *Node) tryAuditDevice(ctx context.Context, arg []byte) error {
	probe := n.audit.probe.Load()
	var trial auditTrial
	switch err := json.Unmarshal(arg, &trial); {
	case err != nil || probe == nil:
		return err
	case trial.Disable != "":
		return (*probe).CheckDisable(trial.Disable)
	case rpc.CallerOf(ctx) == "": // the node that asks has tested the device already
		return nil
	}
	return n.audit.calls.At("the device "+trial.Device.Path).Do(ctx, trialTimeout, func(context.Context) error {
		return (*probe).Probe(trial.Device, trial.RequestID)
	})
}

// tryOnMembers calls a handler of serveTrial on all members at once.
func (n *Node) tryOnMembers(ctx context.Context, kind byte, arg []byte) (failed, untested []string) {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	var calls sync.WaitGroup
	var mu sync.Mutex
	for _, member := range n.raft.Servers() {
		calls.Go(func() {
			failure, err := n.callMember(ctx, member, kind, arg)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				untested = append(untested, fmt.Sprintf("node %s: %v", member.ID, err))
			} else if len(failure) > 0 {
				failed = append(failed, fmt.Sprintf("node %s: %s", member.ID, failure))
			}
		})
	}
	calls.Wait()
	slices.Sort(failed)
	slices.Sort(untested)
	return failed, untested
}

// serveTrial returns a handler whose answer is the text of the trial's error, or empty.
func (n *Node) serveTrial(try func(ctx context.Context, arg []byte) error) rpc.Handler {
	return func(ctx context.Context, arg []byte) ([]byte, error) {
		if err := n.Barrier(ctx); err != nil { // the setting may be encrypted with a new data key
			return nil, err
		}
		if from := rpc.CallerOf(ctx); from != "" && !n.raft.HasServer(from) {
			return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
		}
		ctx, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		if err := try(ctx, arg); err != nil {
			return []byte(err.Error()), nil
		}
		return nil, nil
	}
}
