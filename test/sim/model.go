package sim

import (
	"reflect"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
)

// model is the naive machine.
type model struct {
	at         token.Instant
	stage      stage
	tokens     map[token.Hash]*modelToken // the latest token with each hash
	accessors  map[token.Accessor]*modelToken
	all        []*modelToken
	requests   []*idempotentRequest
	config     configModel
	audits     auditModel
	mounts     mountModel
	leases     leaseModel
	quotas     leaseQuotaModel
	batches    batchModel
	filters    filterModel
	identities identityModel
	secrets    secretModel
	rates      rateQuotaModel
	catalog    catalogModel
	mfa        mfaModel
	approvals  approvalModel

	certificates certificateModel

	holderLocks      []modelHolderLock
	enforcesCeilings bool
	imported         map[token.Hash]bool
}

// stage is the lifecycle stage of the cluster.
type stage int

const (
	initialized stage = 1
	raised      stage = 2 // to the newest cluster version
)

func newModel() *model {
	return &model{
		tokens: map[token.Hash]*modelToken{}, accessors: map[token.Accessor]*modelToken{},
		config: newConfigModel(), identities: newIdentityModel(), mfa: newMFAModel(),
		audits: newAuditModel(), mounts: newMountModel(),
		secrets: secretModel{mounts: map[string]*modelKV{}, selections: map[kv.Digest]string{}},
		filters: filterModel{locks: map[string]fsm.Lock{}},

		certificates: certificateModel{lists: map[[2]string]seenList{}},
		catalog:      catalogModel{versions: map[string]modelPlugin{}},
		imported:     map[token.Hash]bool{},
	}
}

// outcome is the result that the model expects for a command.
type outcome struct {
	code   fsm.Code
	stale  bool
	uses   int // uses left of a limited caller, -1 if it was not charged
	record *token.Record
}

// step applies c according to the documented behavior.
func (m *model) step(c fsm.Command) outcome {
	switch o := c.(type) {
	case *fsm.Once:
		return m.stepOnce(o)
	case *fsm.ByBatch:
		return m.stepBatch(o)
	case *fsm.Wrap:
		return m.wrap(o)
	case *fsm.ForRequest:
		return m.step(mustCommand(fsm.Item{Kind: o.Inner, Body: o.Body}))
	case *fsm.PurgeDead:
		return outcome{uses: -1}
	}
	return m.stepPlain(c)
}

// stepPlain checks and charges the caller of a command that wraps no other, and applies it.
func (m *model) stepPlain(c fsm.Command) outcome {
	a := outcome{uses: -1}
	var n *modelToken
	if caller := callerOf(c); !caller.Token.IsZero() {
		if n = m.find(fsm.Target{Token: caller.Token}); n == nil {
			return outcome{code: fsm.Forbidden, uses: -1}
		}
		if !ignoresEpoch(c) && m.stale(c, n, caller.Epoch) || m.suspended(c, n) {
			return outcome{stale: true, uses: -1}
		}
	}
	if !m.preconditionsHold(c) || !m.secretsCurrent(c) {
		return outcome{stale: true, uses: -1}
	}
	if n != nil && n.rec.NumUses > 0 && !freeOfCharge(c) {
		if n.rec.UsesLeft <= extraUses(c) {
			return outcome{stale: true, uses: -1}
		}
		n.rec.UsesLeft -= 1 + extraUses(c)
		a.uses, n.chargedDeadline = int(n.rec.UsesLeft), n.rec.Deadline
	}
	a.code, a.record = m.apply(c, n)
	if a.code == fsm.TooMany && a.uses >= 0 {
		n.rec.UsesLeft, a.uses = n.rec.UsesLeft+1, -1
	}
	if a.uses == 0 {
		n.usedUp, n.recordKept = n.alive(m.at), m.stage == raised
		n.revoked = true
	}
	return a
}

// stale reports whether anything that the command relied on has changed since epoch.
func (m *model) stale(c fsm.Command, caller *modelToken, epoch uint64) bool {
	if m.config.anyChanged(caller.rec.Policies, epoch) || m.config.changed[auditChanged] > epoch ||
		m.entityChanged(caller, epoch) {
		return true
	}
	if m.ceilingsChanged(&caller.rec, epoch) || m.keysChanged(c, caller, epoch) || m.approverChanged(c, epoch) {
		return true
	}
	if tune, ok := c.(*fsm.TuneMount); ok && m.config.changed["mount "+tune.Mount.Path] > epoch {
		return true
	}
	if put, ok := c.(*fsm.PutRateQuota); ok && m.config.changed["mount "+put.Quota.Scope.Mount] > epoch {
		return true
	}
	if staleCubbyhole(c, caller) || m.config.staleIssue(c, epoch) {
		return true
	}
	role, ok := c.(*fsm.PutRole)
	return ok && m.config.changed["role "+role.Role.Name] > epoch
}

// callerOf returns the Caller field of a command or of its transaction, or zero if it has none.
func callerOf(c fsm.Command) fsm.Caller {
	v := reflect.ValueOf(c).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); f.Type() {
		case reflect.TypeFor[fsm.Caller]():
			return f.Interface().(fsm.Caller)
		case reflect.TypeFor[fsm.CreateToken]():
			return f.Interface().(fsm.CreateToken).Caller
		case reflect.TypeFor[fsm.Transact]():
			return f.Interface().(fsm.Transact).Caller
		}
	}
	return fsm.Caller{}
}

// ignoresEpoch reports whether c is valid at any epoch.
func ignoresEpoch(c fsm.Command) bool {
	use, isUse := c.(*fsm.UseToken)
	_, isCommit := c.(*fsm.CommitLease)
	return isCommit || isUse && use.AnyEpoch
}

func (m *model) apply(c fsm.Command, caller *modelToken) (fsm.Code, *token.Record) {
	switch c := c.(type) {
	case *fsm.Initialize:
		return m.initialize(c)
	case *fsm.SetClusterVersion:
		m.enforcesCeilings = m.enforcesCeilings || m.stage != raised && len(m.all) <= 1
		m.stage = raised
		m.inheritEntities()
	case *fsm.CreateToken:
		return m.createWithEntity(c, caller)
	case *fsm.EntityLogin:
		return m.entityLogin(c)
	case *fsm.MergeEntities:
		return m.mergeWithSecrets(c), nil
	case *fsm.PutMFAMethod, *fsm.DeleteMFAMethod, *fsm.PutMFAEnforcement, *fsm.DeleteMFAEnforcement, *fsm.AddMFASecret,
		*fsm.DestroyMFASecret,
		*fsm.UnlockMFASecret, *fsm.VerifyMFA:
		return m.applyMFA(c), nil
	case *fsm.RevokeOwn, *fsm.LockOwn, *fsm.UnlockOwn, *fsm.DeleteHolderLocks:
		return m.applyOwnCommand(c, caller), nil
	case *fsm.PutOffer, *fsm.DeleteOffer, *fsm.RequestAccess, *fsm.ApproveAccess, *fsm.DenyAccess, *fsm.CollectAccess,
		*fsm.IssueTicket, *fsm.RedeemTicket:
		return m.applyApproval(c, caller)
	case *fsm.Offboard:
		return m.offboard(c), nil
	case *fsm.PutEntity, *fsm.DeleteEntities, *fsm.PutEntityAlias, *fsm.DeleteEntityAlias,
		*fsm.PutGroup, *fsm.DeleteGroup, *fsm.PutGroupAlias, *fsm.DeleteGroupAlias:
		return m.applyIdentity(c), nil
	case *fsm.RenewToken:
		return m.renew(c)
	case *fsm.RevokeToken:
		if n := m.find(c.Target); n != nil {
			n.revoked = true
		} else {
			m.forgetUsedUp(func(n *modelToken) bool {
				return n.rec.Hash == c.Target.Token || (c.Target.Token.IsZero() && n.rec.Accessor == c.Target.Accessor)
			})
		}
	case *fsm.PutDelegation:
		return m.putDelegation(c), nil
	case *fsm.PutSwitch:
		return m.putDelegation(&fsm.PutDelegation{Enforce: c.Enforce}), nil
	case *fsm.AddCeilings:
		return m.addCeilings(c), nil
	case *fsm.RotateToken:
		return m.rotate(c, caller), nil
	case *fsm.RevokeKey:
		return m.revokeKey(c, caller), nil
	case *fsm.SettleTokens:
		return m.settle(c), nil
	case *fsm.RevokeOrphan:
		return m.revokeOrphan(c), nil
	case *fsm.RevokePrefix:
		if c.Prefix == "" {
			return fsm.Invalid, nil
		}
		m.leases.revokeBelow(c.Prefix, false)
		prefix := strings.TrimRight(c.Prefix, "/") + "/"
		m.certificates.revokeBelow(prefix)
		m.revokeTokensBelow(prefix)
	case *fsm.PutPolicy:
		return m.config.putPolicy(c, m.at, m.stage == raised), nil
	case *fsm.DeletePolicy, *fsm.PutRole, *fsm.DeleteRole:
		return m.config.apply(c), nil
	case *fsm.WriteCubbyhole, *fsm.DeleteCubbyhole:
		return caller.applyCubbyhole(c), nil
	case *fsm.Unwrap:
		return m.unwrap(c, caller), nil
	case *fsm.IssueLease, *fsm.BeginLease, *fsm.CommitLease, *fsm.AbandonLease, *fsm.RenewLease, *fsm.RevokeLease,
		*fsm.RevokeForce, *fsm.Prepare, *fsm.AmendLease,
		*fsm.RetryRevocation, *fsm.FinishRevocation, *fsm.FailRevocation:
		return m.applyLease(c, caller), nil
	case *fsm.ChangeCertificates:
		return m.changeCertificates(c, caller), nil
	case *fsm.EnableAudit, *fsm.DisableAudit, *fsm.PutAuditHeader, *fsm.DeleteAuditHeader:
		return m.applyAudit(c), nil
	case *fsm.AddKey, *fsm.PutKeyRotation, *fsm.IssueBatch, *fsm.BatchLogin:
		return m.applyBatch(c, caller), nil
	case *fsm.RotateSealKey:
		return m.applySealKey(c.Wrapped, c), nil
	case *fsm.PutWrappedSealKey:
		return m.applySealKey(c.Wrapped, nil), nil
	case *fsm.EnableMount, *fsm.TuneMount, *fsm.DisableMount, *fsm.MoveMount:
		return m.applyMount(c), nil
	case *fsm.WriteSecret, *fsm.ChangeSecretVersions, *fsm.DeleteSecret, *fsm.PutSecretMetadata, *fsm.ConfigureSecrets,
		*fsm.DeleteSecrets, *fsm.CopySecrets,
		*fsm.ImportSecret:
		return m.applySecrets(c), nil
	case *fsm.RegisterPlugin, *fsm.DeregisterPlugin, *fsm.PinPlugin, *fsm.ReloadPlugins:
		return m.applyCatalog(c), nil
	case *fsm.PutRateQuota, *fsm.DeleteRateQuota:
		return m.applyRateQuota(c), nil
	case *fsm.PutLeaseQuota, *fsm.DeleteLeaseQuota:
		return m.applyLeaseQuota(c), nil
	case *fsm.RecordLoginFailure, *fsm.UnlockUser:
		return m.mounts.applyLockout(c, m.at), nil
	case *fsm.RevokeByFilter, *fsm.PutLock, *fsm.DeleteLock, *fsm.RecordUses, *fsm.PutNotice, *fsm.RecordNotices,
		*fsm.DeleteNotice:
		return m.applyFilterCommand(c), nil
	case *fsm.ImportKeys:
		return m.importKeys(c, caller), nil
	case *fsm.RecordUsage:
		return m.recordUsage(c), nil
	case *fsm.DeriveMemoryBudget:
		return m.setBudget(c.Bytes), nil
	case *fsm.PutMemoryBudget:
		return m.setBudget(c.Bytes), nil
	case *fsm.Transact:
		return m.transact(c)
	}
	return 0, nil
}

func (m *model) initialize(c *fsm.Initialize) (fsm.Code, *token.Record) {
	if m.stage >= initialized {
		return fsm.Invalid, nil
	}
	m.stage = initialized
	n := &modelToken{rec: c.Root}
	n.rec.Created = m.at
	m.add(n)
	for _, p := range c.Policies {
		m.config.policy[p.Name] = modelPolicy{}
	}
	m.config.epoch++
	return 0, &n.rec
}

// preconditionsHold reports whether the state from which a command was built is unchanged.
func (m *model) preconditionsHold(c fsm.Command) bool {
	switch c := c.(type) {
	case *fsm.Transact:
		return m.readsCurrent(c)
	case *fsm.BatchLogin:
		return m.readsCurrent(&c.Transact)
	case *fsm.EntityLogin:
		return m.readsCurrent(&c.Transact) && !m.claimOutdated(&c.Claim)
	case *fsm.ChangeCertificates:
		return m.readsCurrent(&c.Step) && !m.certificates.conflicts(c)
	case *fsm.PutEntity, *fsm.PutEntityAlias:
		return !m.identities.conflicts(c)
	case *fsm.PutMFAMethod, *fsm.PutMFAEnforcement, *fsm.AddMFASecret, *fsm.VerifyMFA:
		return !m.mfaConflicts(c)
	case *fsm.PutLeaseQuota:
		return (m.quotas.find(c.Name) != nil) == c.Update
	case *fsm.AddKey:
		return int(c.Key.Term) == len(m.batches.keys)+1
	case *fsm.RotateSealKey:
		return len(c.Keys) == len(m.batches.keys)
	case *fsm.PutWrappedSealKey:
		return m.batches.wrapsCurrentKey(c.Wrapped)
	case *fsm.PutRateQuota:
		return c.Replaces == m.rates.id(c.Quota.Name)
	case *fsm.PutNotice:
		return c.Notice.Version == m.filters.notice.Version
	case *fsm.Unwrap:
		n := m.find(fsm.Target{Token: c.Token})
		return n == nil || len(m.locksOf(n)) == 0
	}
	t := leaseStepOf(c)
	return t == nil || m.readsCurrent(t)
}
