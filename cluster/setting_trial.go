package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/detach"
)

const (
	// trialTimeout bounds a member's trial of a setting.
	trialTimeout = 8 * time.Second
	// trialWait bounds the wait for the answers. It exceeds trialTimeout, so that a member whose
	// store hangs has time to report a failure, and does not count as untested.
	trialWait = trialTimeout + 4*time.Second
)

// settingTrials lets all members try a setting before it is stored.
type settingTrials struct {
	peers    *peernet.Network
	archiver *archiver.Service
	barrier  func(context.Context) error

	auditProbe atomic.Pointer[AuditProbe] // nil until SetAuditProbe
	auditCalls detach.Detacher
}

// TryArchive makes every member read the archive of a configuration that is not stored yet. Each
// entry of failed and untested names a member and a reason. Members that are down, or run a release
// without trials, are untested.
func (t *settingTrials) TryArchive(ctx context.Context, c fsm.ArchiveConfig) (failed, untested []string) {
	arg, _ := json.Marshal(c) // it holds only texts and numbers
	return t.tryOnMembers(ctx, rpc.CallTryArchive, arg)
}

func (t *settingTrials) tryArchive(ctx context.Context, arg []byte) error {
	var c fsm.ArchiveConfig
	if err := json.Unmarshal(arg, &c); err != nil {
		return err
	}
	return t.archiver.CheckAccess(ctx, c)
}

// AuditProbe tests changes of the audit devices on one node.
type AuditProbe interface {
	// Probe returns an error if a new device does not work.
	Probe(d audit.Device, requestID string) error
	// CheckDisable returns an error if the node would stop serving without the device at path.
	CheckDisable(path string) error
}

// auditTrial is the argument of rpc.CallTryAudit.
type auditTrial struct {
	Device    audit.Device
	RequestID string
	Disable   string // the path of a device to disable, in place of the other fields
}

// SetAuditProbe sets the tests that this node runs for TryAuditDevice and TryDisableAudit.
func (t *settingTrials) SetAuditProbe(probe AuditProbe) { t.auditProbe.Store(&probe) }

// TryAuditDevice has the other members test a device that is not stored yet. The results are those of TryArchive.
func (t *settingTrials) TryAuditDevice(ctx context.Context, d audit.Device, requestID string) (failed, untested []string) {
	arg, _ := json.Marshal(auditTrial{Device: d, RequestID: requestID}) // it holds only texts and numbers
	return t.tryOnMembers(ctx, rpc.CallTryAudit, arg)
}

// TryDisableAudit asks all members whether they can serve without a device. The results are those of TryArchive.
func (t *settingTrials) TryDisableAudit(ctx context.Context, path string) (failed, untested []string) {
	arg, _ := json.Marshal(auditTrial{Disable: path}) // it holds only texts and numbers
	return t.tryOnMembers(ctx, rpc.CallTryAudit, arg)
}

func (t *settingTrials) tryAuditDevice(ctx context.Context, arg []byte) error {
	probe := t.auditProbe.Load()
	var trial auditTrial
	switch err := json.Unmarshal(arg, &trial); {
	case err != nil || probe == nil:
		return err
	case trial.Disable != "":
		return (*probe).CheckDisable(trial.Disable)
	case rpc.CallerOf(ctx) == "": // the node that asks has tested the device already
		return nil
	}
	return t.auditCalls.At("the device "+trial.Device.Path).Do(ctx, trialTimeout, func(context.Context) error {
		return (*probe).Probe(trial.Device, trial.RequestID)
	})
}

// tryOnMembers makes a call to all members at once. The handler of kind must come from serveTrial.
func (t *settingTrials) tryOnMembers(ctx context.Context, kind byte, arg []byte) (failed, untested []string) {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	var calls sync.WaitGroup
	var mu sync.Mutex
	for _, member := range t.peers.Raft.Servers() {
		calls.Go(func() {
			failure, err := t.peers.CallMember(ctx, member, kind, arg)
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
func (t *settingTrials) serveTrial(try func(ctx context.Context, arg []byte) error) rpc.Handler {
	return func(ctx context.Context, arg []byte) ([]byte, error) {
		if err := t.barrier(ctx); err != nil { // the setting may be encrypted with a new data key
			return nil, err
		}
		if t.peers.CalledByNonMember(ctx) {
			return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", rpc.CallerOf(ctx)))
		}
		ctx, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		if err := try(ctx, arg); err != nil {
			return []byte(err.Error()), nil
		}
		return nil, nil
	}
}
