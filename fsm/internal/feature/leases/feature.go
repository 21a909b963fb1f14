// Package leases keeps leases, certificates, and the quotas that count them together with tokens. What
// a token has obtained ends with it (P3, P18), and the counts are exact (P15).
//
// # Decisions
//
// A restore keeps the current certificates and their revocations, because the certificates are
// still in circulation (certificate_restore.go).
package leases

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindBeginLease         core.Kind = 110
	KindCommitLease        core.Kind = 111
	KindAbandonLease       core.Kind = 112
	KindIssueLease         core.Kind = 113
	KindRenewLease         core.Kind = 114
	KindRevokeLease        core.Kind = 115
	KindFinishRevocation   core.Kind = 117
	KindFailRevocation     core.Kind = 118
	KindRetryRevocation    core.Kind = 119
	KindEndLeases          core.Kind = 121
	KindAmendLease         core.Kind = 122
	KindPutLeaseQuota      core.Kind = 330
	KindDeleteLeaseQuota   core.Kind = 331
	KindChangeCertificates core.Kind = 380
	KindTakeOver           core.Kind = 700

	KindRecordQuotaRefusals core.Kind = 760
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(BeginLease), new(CommitLease), new(AbandonLease), new(IssueLease), new(RenewLease),
		new(RevokeLease), new(FinishRevocation), new(FailRevocation), new(RetryRevocation), new(EndLeases),
		new(PutLeaseQuota), new(DeleteLeaseQuota), new(ChangeCertificates), new(AmendLease), new(TakeOver),
		new(RecordQuotaRefusals),
	},
	Areas: func() []core.Area { return []core.Area{new(Leases), new(Certificates), new(LeaseQuotas)} },
	AddHooks: func(h *core.Hooks) {
		h.AdmitToken = append(h.AdmitToken, admitToken)
		h.AdmitMount = append(h.AdmitMount, func(m *core.Machine, mt mount.Mount) (core.Result, bool) {
			return core.Refuse(core.Invalid, refusal.DuplicateDisabledMountID), !CertificatesOf(m).Table.IsRemoved(mt.UUID)
		})
		h.CountCostlyTokens = append(h.CountCostlyTokens, func(m *core.Machine) int {
			return CertificatesOf(m).Table.TokenCount()
		})
		h.PrefixRequested = append(h.PrefixRequested, func(m *core.Machine, path string, forced bool) {
			Of(m).releaseBelow(path, forced)
		})
		h.RevokingPrefix = append(h.RevokingPrefix, func(m *core.Machine, path string, forced bool) {
			Of(m).revokeBelow(path, forced)
			CertificatesOf(m).revokeBelow(path)
		})
		h.VersionRaised = append(h.VersionRaised, upgradeRehearsal)
		h.RevokingToken = append(h.RevokingToken, releaseTree)
		h.RevokingUnknown = append(h.RevokingUnknown, releaseEndedToken)
		h.RevokingAlone = append(h.RevokingAlone, releaseAlone)
		h.MountLeft = append(h.MountLeft, leaveMount)
		h.MountLeft = append(h.MountLeft, core.MovingQuotas(moveQuotas))
		h.DeathsApplied = append(h.DeathsApplied, restore.With(keepLeaseEnds))
	},
	RestrictingEdits: []string{"lease_count_quota"}, RestrictingCreations: []string{"lease_count_quota"},
}
