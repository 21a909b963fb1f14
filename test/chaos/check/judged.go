package check

import (
	"slices"

	"github.com/tokengrove/grove/test/chaos/history"
)

// Case is a situation in which a rule allows only one answer, or in which a run must be seen to
// mean something. A run without operations of a case has not tested its rule.
type Case string

// The cases.
const (
	caseUnderLock          Case = "lock: requests of a token that was certainly locked"
	caseUnderTreeLock      Case = "lock:   of them, covered as a descendant by the lock's option"
	caseAfterUnlock        Case = "lock: requests after the token's locks were certainly deleted"
	caseSimultaneousLogin  Case = "entity: logins that overlapped the first login of their person"
	caseDisabled           Case = "disabled: requests of a person whose entity was certainly disabled"
	caseEnabled            Case = "disabled: requests of a person whose entity was certainly enabled"
	caseQuotaFull          Case = "quota: logins while a lease count quota was certainly full"
	caseQuotaRoom          Case = "quota: logins while it certainly had room"
	caseQuotaFreed         Case = "quota:   of them, only because of a revocation"
	caseWorkingKey         Case = "rotation: requests with a key that had to work"
	caseEndedKey           Case = "rotation: requests with a key that had ended"
	caseRepeatedRotation   Case = "rotation: repeats after an unknown outcome"
	caseStaleOverdue       Case = "stale: reads of a token that was dead for longer than max_stale_age"
	caseStaleAfterFault    Case = "stale:   of them, at a node that a fault had hit"
	caseStaleUnderLock     Case = "stale: reads of a token that was locked for longer than max_stale_age"
	caseStaleAllowed       Case = "stale: reads that accepted a dead token within max_stale_age"
	caseCharged            Case = "gateway: requests that a limited token paid for"
	caseFreeRepeat         Case = "gateway: repeats that had to be free"
	caseRepeatAfterFailure Case = "gateway:   of them, after a check with an unknown outcome"
	caseRepeatOfLastUse    Case = "gateway:   of them, when the token had no use left"
	caseRepeatRevoked      Case = "gateway: repeats after a revocation"
	caseBudgetLeft         Case = "budget: requests that their budget could certainly pay for"
	caseBudgetEmpty        Case = "budget: requests that it could certainly not pay for"
	caseBudgetRace         Case = "budget: requests that raced for its last units"
	caseCustomerBudget     Case = "budget: requests of all three kinds with the keys of a customer"
	caseRestore            Case = "restore: backups restored"
	caseRestoreInFault     Case = "restore:   of them, during a fault"
	caseGone               Case = "restore: requests about a token that was created after the backup"
	caseEndedSince         Case = "restore: requests about a token that has ended between the backup and its restore"
	caseStillDead          Case = "restore: requests about a token that was dead before the backup"
	caseLockSurvived       Case = "restore: requests under a lock that was created after the backup"
	caseLockReturned       Case = "restore: requests under a lock that only the backup had"
	caseSecret             Case = "kv: requests about secrets"
	caseMove               Case = "kv:   of them, moves of a folder with several secrets"
	caseSecretRestored     Case = "kv:   of them, reads after a restore that undid a write to their group"
	caseMoveUnknown        Case = "kv: moves of a folder with an unknown outcome"
	caseSerial             Case = "serial: certificates whose serial number had to be new"
	caseSerialOfIssuer     Case = "serial:   of them, roots of a rotation"
	caseSerialAfterRestore Case = "serial:   of them, after a restore"
	caseLeasedUser         Case = "intent: outside users that had a lease at the end"
	caseListedUser         Case = "intent: outside users that only a listed intent named"
	caseUserInRestore      Case = "intent: outside users that were made between a backup and its restore"
	caseRevokedUser        Case = "leftover: outside users whose token was revoked"
	caseLeaderRefuses      Case = "port: requests that others served while the leader's cluster port refused them"
	caseReadOnFullDisks    Case = "disks: reads that had to succeed while all disks were full"
	caseSharedUse          Case = "combined: uses of a limited token in a request of several parts"
	caseSharedSpending     Case = "combined: requests to a budget in a request of several parts"
	caseOutlivesStep       Case = "clocks: requests of a token that had to outlive a step back of most clocks"
	caseEndedByLeap        Case = "clocks: refusals that only a leap of most clocks explains"
	caseAliveAfterStep     Case = "clocks: requests before the deadline of a short token from after such a step"
	caseEndedAfterStep     Case = "clocks: requests after the deadline of such a token"
	caseIdle               Case = "idle: phases long enough for the leader to quiesce"
	caseFaultInIdle        Case = "idle: faults that began in such a phase"
	caseFaultAfterIdle     Case = "idle: faults that began right after such a phase"
	caseRequestAfterIdle   Case = "idle: requests in the first second after such a phase"
	caseServes             Case = "P20: probes after which a healthy majority had to serve within seconds"
	caseServesInSpell      Case = "P20:   of them, beside a sick node"
	caseSpeed              Case = "P20: medians of a healthy node beside a sick one"
	caseServesSlowly       Case = "P20: probes after which a majority had to serve, however slowly"
	caseNeedsSickNode      Case = "P20:   of them, with a majority that needed the sick node all that time"
	caseCutLink            Case = "P20: probes after which one end of a cut link had to serve"
	caseSaysHealthy        Case = "P20: health checks that had to succeed"
	caseSaysUnhealthy      Case = "P20: health checks that had to fail"
	caseTolerance          Case = "P20: reports of the failure tolerance"
	caseLessTolerance      Case = "P20:   of them, while a node could not serve"
)

// The cases of a layout with zones.
const (
	caseLocalAnswer    Case = "local: reads of a secret that took less than half a round trip"
	caseLocalInCut     Case = "local: reads of a secret that were served although the region was cut off"
	caseLocalSecret    Case = "local: reads of a secret that had to show a write older than max_stale_age"
	caseOwnSecret      Case = "local: reads of a secret that had to show a newer write through their node"
	caseLocalOverdue   Case = "local: reads of a token that was dead for longer than max_stale_age"
	caseOwnRevocation  Case = "local: reads of a token that their node had revoked more recently"
	caseLocalNewToken  Case = "local: reads of a token that another node had just created"
	caseLocalUse       Case = "local: reads of a limited token, which had to be charged"
	caseLocalBudget    Case = "local: requests to a budget"
	caseLocalStops     Case = "region: reads that had to fail, because a cut had lasted for max_stale_age"
	caseLocalUnhealthy Case = "region: health checks of the local listener that had to fail for that reason"
	caseRegionReturns  Case = "region: cuts after which the local listener had to serve again"
	caseTakeover       Case = "zones: reports of the voters in which a spare had to have a dead node's vote"
)

// zoneCases lists them in the order of a report.
var zoneCases = []Case{
	caseLocalAnswer, caseLocalInCut, caseLocalSecret, caseOwnSecret, caseLocalOverdue, caseOwnRevocation,
	caseLocalNewToken, caseLocalUse, caseLocalBudget, caseLocalStops, caseLocalUnhealthy, caseRegionReturns, caseTakeover,
}

// cases lists the cases in the order of a report. Those of items follow.
var cases = []Case{
	caseUnderLock, caseUnderTreeLock, caseAfterUnlock,
	caseSimultaneousLogin, caseDisabled, caseEnabled,
	caseQuotaFull, caseQuotaRoom, caseQuotaFreed,
	caseWorkingKey, caseEndedKey, caseRepeatedRotation,
	caseStaleOverdue, caseStaleAfterFault, caseStaleUnderLock, caseStaleAllowed,
	caseCharged, caseFreeRepeat, caseRepeatAfterFailure, caseRepeatOfLastUse, caseRepeatRevoked,
	caseBudgetLeft, caseBudgetEmpty, caseBudgetRace, caseCustomerBudget,
	caseRestore, caseRestoreInFault, caseGone, caseEndedSince, caseStillDead, caseLockSurvived, caseLockReturned,
	caseSecret, caseMove, caseSecretRestored, caseMoveUnknown,
	caseSerial, caseSerialOfIssuer, caseSerialAfterRestore,
	caseLeasedUser, caseListedUser, caseUserInRestore, caseRevokedUser,
	caseLeaderRefuses, caseReadOnFullDisks,
	caseSharedUse, caseSharedSpending,
	caseOutlivesStep, caseEndedByLeap, caseAliveAfterStep, caseEndedAfterStep,
	caseIdle, caseFaultInIdle, caseFaultAfterIdle, caseRequestAfterIdle,
	caseServes, caseServesInSpell, caseSpeed, caseServesSlowly, caseNeedsSickNode, caseCutLink,
	caseSaysHealthy, caseSaysUnhealthy, caseTolerance, caseLessTolerance,
}

// CaseCount is the number of answered operations, or of faults or phases, of a case.
type CaseCount struct {
	Case  Case
	Count int
}

// tally holds the numbers of the operations of each case. An operation counts once, although it may
// be part of several branches.
type tally map[Case]map[uint64]bool

// add counts the operation, fault or phase with the given number.
func (t tally) add(c Case, number uint64) {
	if t[c] == nil {
		t[c] = map[uint64]bool{}
	}
	t[c][number] = true
}

// addUnnumbered counts something that has no number, and is judged only once.
func (t tally) addUnnumbered(c Case) { t.add(c, uint64(len(t[c]))) }

func (t tally) counts(layout history.Layout) []CaseCount {
	var all []CaseCount
	listed := cases
	if layout.HasZones() {
		listed = slices.Concat(cases, zoneCases)
	}
	for _, c := range listed {
		all = append(all, CaseCount{c, len(t[c])})
	}
	for _, c := range itemCases {
		all = append(all, CaseCount{c.name, len(t[c.name])})
	}
	return all
}
