package check

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// itemCase selects the requests about the items of a topic in one state.
type itemCase struct {
	topic history.Topic
	state itemState
	when  func(*index, finding) bool // nil for all of them
	name  Case
}

// itemCases lists the cases of items in the order of a report.
var itemCases = []itemCase{
	{history.NarrowedTokens, itemValid, nil, "delegation: requests of narrowed tokens within their rules"},
	{history.NarrowedTokens, itemMisused, nil, "delegation: requests outside of their rules or their depth"},
	{history.NarrowedTokens, itemEnded, nil, "delegation: requests after their creator was disabled"},

	{history.BoundTokens, itemValid, nil, "binding: requests of bound and exchanged tokens with their key"},
	{history.BoundTokens, itemMisused, nil, "binding: requests without their key"},
	{history.BoundTokens, itemEnded, nil, "binding: requests after the revocation of their source"},

	{history.TeamToken, itemValid, nil, "namespace: requests of a team at home, after an unlock"},
	{history.TeamToken, itemValid, afterRestore, "namespace:   of them, after a later restore"},
	{history.TeamToken, itemMisused, nil, "namespace: requests across two namespaces, or before the unlock"},
	{history.TeamToken, itemEnded, nil, "namespace: requests of a deleted team"},
	{history.TeamToken, itemEnded, afterKill, "namespace:   of them, at a node that was killed since"},
	{history.TeamToken, itemEnded, afterRestore, "namespace:   of them, after a later restore"},
	{history.LockedTeam, itemEnded, nil, "namespace: requests of a locked team"},
	{history.LockedTeam, itemEnded, afterKill, "namespace:   of them, at a node that was killed since"},
	{history.LockedTeam, itemEnded, lockedThroughRestore, "namespace:   of them, after the restore of a backup without the lock"},

	{history.ImportedKeys, itemValid, nil, "import: requests with a key of an acknowledged import"},
	{history.ImportedKeys, itemExists, nil, "import: imports of keys that another one had created"},
	{history.ImportedKeys, itemEnded, nil, "import: requests with a revoked key"},
	{history.ImportedKeys, itemEnded, afterRestore, "import:   of them, after a later restore"},

	{history.Passcode, itemMisused, nil, "mfa: logins without a passcode, or with a wrong one"},
	{history.Passcode, itemContested, nil, "mfa: logins that lost the race for a passcode"},
	{history.Passcode, itemUsedUp, nil, "mfa: logins with a used passcode"},
	{history.Passcode, itemUsedUp, afterRestore, "mfa:   of them, after a later restore"},

	{history.ApprovedRequest, itemValid, nil, "approval: first collections of an approved request"},
	{history.ApprovedRequest, itemMisused, nil, "approval: approvals by the requester, and collections by the approver"},
	{history.ApprovedRequest, itemContested, nil, "approval: collections that lost the race for the token"},
	{history.ApprovedRequest, itemUsedUp, nil, "approval: collections after a successful one"},
	{history.ApprovedRequest, itemUsedUp, afterKill, "approval:   of them, at a node that was killed since"},
	{history.ApprovedRequest, itemUsedUp, afterOlderBackup, "approval:   of them, after the restore of an earlier backup"},
	{history.ApprovedRequest, itemEnded, nil, "approval: collections of a request that a restore has ended"},

	{history.AuthorizationCode, itemValid, nil, "code: first redemptions of an authorization code"},
	{history.AuthorizationCode, itemMisused, nil, "code: requests with a code as their token"},
	{history.AuthorizationCode, itemContested, nil, "code: redemptions that lost the race for the token"},
	{history.AuthorizationCode, itemUsedUp, nil, "code: redemptions after a successful one"},
	{history.AuthorizationCode, itemUsedUp, afterKill, "code:   of them, at a node that was killed since"},
	{history.AuthorizationCode, itemUsedUp, afterOlderBackup, "code:   of them, after the restore of an earlier backup"},
	{history.AuthorizationCode, itemEnded, nil, "code: redemptions of a code that a restore has ended"},
	{history.AccessTokens, itemValid, nil, "consent: requests of sign-ins and consents at their entrances"},
	{history.AccessTokens, itemMisused, nil, "consent: requests at other entrances"},
	{history.AccessTokens, itemEnded, nil, "consent: requests after the revocation of their login"},

	{history.ContainedLogin, itemEnded, nil, "theft: requests with a contained credential"},
	{history.StolenLogin, itemValid, nil, "theft: requests with a released credential"},
	{history.StolenLogin, itemEnded, nil, "theft: requests with a credential that an incident has ended"},
	{history.StolenLogin, itemEnded, afterKill, "theft:   of them, at a node that was killed since"},
	{history.Bystanders, itemValid, nil, "theft: requests of bystanders and spared branches"},
	{history.TheftReport, itemValid, nil, "theft: reports from the audit records of all nodes"},

	{history.SealedSecret, itemValid, nil, "seal: reads of an acknowledged secret"},
	{history.SealedSecret, itemValid, afterSealRotation, "seal:   of them, after a later rotation of the seal key"},
	{history.SealedSecret, itemValid, afterKill, "seal:   of them, at a node that was killed since"},
	{history.SealedSecret, itemValid, afterRestore, "seal:   of them, after a later restore"},

	{history.Ciphertext, itemValid, nil, "transit: decryptions of an acknowledged ciphertext"},
	{history.Ciphertext, itemValid, afterKill, "transit:   of them, at a node that was killed since"},
	{history.Ciphertext, itemValid, afterRestore, "transit:   of them, after a later restore"},
	{history.Ciphertext, itemValid, afterOlderBackup, "transit:   of them, after the restore of an earlier backup"},

	{history.RetainedKey, itemValid, nil, "retained: decryptions with a key whose mount was disabled and undone"},
	{history.RetainedKey, itemValid, afterKill, "retained:   of them, at a node that was killed since"},
	{history.RetainedKey, itemValid, afterRestore, "retained:   of them, after a later restore"},

	{history.Certificate, itemValid, nil, "certificate: requests for the status of a good certificate"},
	{history.Certificate, itemValid, afterOlderBackup, "certificate:   of them, after the restore of an earlier backup"},
	{history.Certificate, itemEnded, nil, "certificate: requests after its revocation by serial"},
	{history.Certificate, itemEnded, asks(history.OCSP), "certificate:   of them, by OCSP"},
	{history.Certificate, itemEnded, asks(history.RevocationList), "certificate:   of them, for the CRL or the KRL"},
	{history.Certificate, itemEnded, afterKill, "certificate:   of them, at a node that was killed since"},
	{history.Certificate, itemEnded, afterOlderBackup, "certificate:   of them, after the restore of an earlier backup"},
	{history.TiedCertificate, itemValid, nil, "tied: requests for the status of a living token's certificate"},
	{history.TiedCertificate, itemEnded, nil, "tied: requests after the revocation of its token or tree"},
	{history.TiedCertificate, itemEnded, asks(history.OCSP), "tied:   of them, by OCSP"},
	{history.TiedCertificate, itemEnded, asks(history.RevocationList), "tied:   of them, for the CRL or the KRL"},
	{history.TiedCertificate, itemEnded, afterKill, "tied:   of them, at a node that was killed since"},
	{history.TiedCertificate, itemEnded, afterOlderBackup, "tied:   of them, after the restore of an earlier backup"},

	{history.StoredBackups, itemValid, nil, "backup: verifications of the backups that were reported as stored"},
	{history.StoredBackups, itemValid, inOutage, "backup:   of them, after an attempt in an outage of S3"},

	{history.ArchivedMoment, itemValid, nil, "archive: moments that were restored and compared with the nodes' hash"},
	{history.ArchivedMoment, itemValid, provenInOutage, "archive:   of them, in an outage of the archive's store"},
	{history.ArchivedMoment, itemValid, afterRestore, "archive:   of them, in a timeline that a restore has left"},
	{history.ArchivedMoment, itemValid, followsKill, "archive:   of them, within five seconds after a kill"},

	{history.UndoneTree, itemValid, nil, "undo: requests with a token that an undo has brought back"},
	{history.UndoneTree, itemValid, afterKill, "undo:   of them, at a node that was killed since"},
	{history.Bystander, itemValid, nil, "undo: requests with a token that was created after the mistake"},
	{history.Bystander, itemEnded, nil, "undo: requests with a token that was then revoked on purpose"},

	{history.PluginSecret, itemValid, nil, "once: first reads of a plugin's single-use secret"},
	{history.PluginSecret, itemContested, nil, "once: reads that lost the race for it"},
	{history.PluginSecret, itemUsedUp, nil, "once: reads after its use"},
	{history.PluginSecret, itemUsedUp, afterKill, "once:   of them, at a node that was killed since"},
	{history.PluginSecret, itemUsedUp, afterOlderBackup, "once:   of them, after the restore of an earlier backup"},

	{history.OldToken, itemValid, nil, "adoption: requests with an adopted token"},
	{history.OldToken, itemValid, inOutage, "adoption:   of them, while the old server was away"},
	{history.OldToken, itemEnded, nil, "adoption: requests with a revoked token of the old server"},
	{history.OldToken, itemEnded, provenInOutage, "adoption:   of them, revoked while the old server was away"},
	{history.OldToken, itemEnded, afterRestore, "adoption:   of them, after a later restore"},
	{history.OldPassword, itemValid, inOutage, "adoption: logins with an adopted password, without the old server"},
	{history.OldPassword, itemEnded, nil, "adoption: logins with a replaced password of the old server"},
	{history.OldSecretID, itemValid, nil, "adoption: logins with an adopted secret ID that had uses left"},
	{history.OldSecretID, itemUsedUp, nil, "adoption: logins with a secret ID whose uses were gone"},
	{history.OldSecretID, itemEnded, nil, "adoption: logins with a destroyed secret ID of the old server"},
}

func (x *index) countItemCases(f finding) {
	for _, c := range itemCases {
		if c.topic == f.op.Request.Topic && c.state == f.state && (c.when == nil || c.when(x, f)) {
			x.judged.add(c.name, f.op.Number)
		}
	}
}

func asks(source history.Source) func(*index, finding) bool {
	return func(_ *index, f finding) bool { return f.op.Request.Source == source }
}

// The following conditions concern the time between the proof of a state and the request.

func afterRestore(x *index, f finding) bool {
	r := x.lastRestoreBefore(f.op.Invoke)
	return r != nil && r.from > f.by.Return
}

func afterOlderBackup(x *index, f finding) bool {
	return slices.ContainsFunc(x.restores, func(r *restore) bool {
		return r.save.Return < f.by.Invoke && r.from > f.by.Return && r.to < f.op.Invoke
	})
}

// lockedThroughRestore leaves out the namespaces that the restore has removed, which get another status.
func lockedThroughRestore(x *index, f finding) bool {
	return f.op.Answer.Status == http.StatusLocked && afterOlderBackup(x, f)
}

func afterSealRotation(x *index, f finding) bool {
	return slices.ContainsFunc(x.sealRotations, func(o *history.Operation) bool {
		return o.Invoke > f.by.Return && o.Return < f.op.Invoke
	})
}

func afterKill(x *index, f finding) bool {
	return x.faultDuring(f.by.Return, f.op.Invoke, func(e *history.Event) bool {
		return strings.HasPrefix(e.Kind, fault.Kill) && e.From > f.by.Return && e.To < f.op.Invoke &&
			slices.Contains(e.Nodes, int(f.op.Node))
	})
}

// followsKill concerns the time before the proof.
func followsKill(x *index, f finding) bool {
	return x.faultDuring(f.by.Invoke-5*time.Second, f.by.Invoke, func(e *history.Event) bool {
		return strings.HasPrefix(e.Kind, fault.Kill)
	})
}

func inOutage(_ *index, f finding) bool       { return f.op.Request.Outage }
func provenInOutage(_ *index, f finding) bool { return f.by.Request.Outage }
