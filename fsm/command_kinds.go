package fsm

// Kind is the number of a command on the wire and on disk: never renumber or reuse one.
type Kind uint16

// The kinds of commands. They are on disk and on the wire: never renumber or reuse one.
const (
	KindInitialize         Kind = 1
	KindOpenSession        Kind = 2
	KindTick               Kind = 3
	KindExpireTokens       Kind = 4
	KindAnnounceMember     Kind = 5
	KindCreateToken        Kind = 10
	KindUseToken           Kind = 11
	KindRenewToken         Kind = 12
	KindRevokeToken        Kind = 13
	KindRevokeOrphan       Kind = 14
	KindRevokePrefix       Kind = 15
	KindPutPolicy          Kind = 20
	KindDeletePolicy       Kind = 21
	KindPutRole            Kind = 22
	KindDeleteRole         Kind = 23
	KindPutMount           Kind = 24
	KindEnableMount        Kind = 25
	KindTuneMount          Kind = 26
	KindDisableMount       Kind = 27
	KindMoveMount          Kind = 28
	KindPutJoinToken       Kind = 30
	KindUseJoinToken       Kind = 31
	KindPutTrust           Kind = 32
	KindPutAutopilot       Kind = 33
	KindAdmitNode          Kind = 34
	KindPutSuffrage        Kind = 37
	KindTransact           Kind = 50
	KindRecordLoginFailure Kind = 51
	KindUnlockUser         Kind = 52

	KindEnableAudit       Kind = 60
	KindDisableAudit      Kind = 61
	KindPutAuditHeader    Kind = 62
	KindDeleteAuditHeader Kind = 63
	KindPurgeDead         Kind = 64
	KindForRequest        Kind = 65

	KindCheckpoint        Kind = 70
	KindConfirmCheckpoint Kind = 71
	KindPutSchedule       Kind = 72
	KindDeleteSchedule    Kind = 73
	KindRecordSnapshot    Kind = 74
	KindWriteCubbyhole    Kind = 80
	KindDeleteCubbyhole   Kind = 81

	KindOnce Kind = 90

	KindAddKey         Kind = 100
	KindPutKeyRotation Kind = 101
	KindByBatch        Kind = 102
	KindBatchLogin     Kind = 103
	KindIssueBatch     Kind = 104

	KindRotateSealKey     Kind = 220
	KindPutWrappedSealKey Kind = 221

	KindBeginLease       Kind = 110
	KindCommitLease      Kind = 111
	KindAbandonLease     Kind = 112
	KindIssueLease       Kind = 113
	KindRenewLease       Kind = 114
	KindRevokeLease      Kind = 115
	KindRevokeForce      Kind = 116
	KindFinishRevocation Kind = 117
	KindFailRevocation   Kind = 118
	KindRetryRevocation  Kind = 119
	KindPrepare          Kind = 120
	KindEndLeases        Kind = 121

	KindWrap   Kind = 130
	KindUnwrap Kind = 131

	KindSetClusterVersion Kind = 140

	KindRevokeByFilter Kind = 150
	KindPutLock        Kind = 152
	KindDeleteLock     Kind = 153
	KindRecordUses     Kind = 154

	KindRecordUsage Kind = 350
	KindImportKeys  Kind = 351

	KindPutNotice     Kind = 156
	KindDeleteNotice  Kind = 157
	KindRecordNotices Kind = 158

	KindRevokeOwn         Kind = 360
	KindLockOwn           Kind = 361
	KindUnlockOwn         Kind = 362
	KindDeleteHolderLocks Kind = 363

	KindChargeToken Kind = 160

	KindSpendBudget  Kind = 310
	KindResizeBudget Kind = 311

	KindPutPlan        Kind = 312
	KindDeletePlan     Kind = 313
	KindPutCustomer    Kind = 314
	KindDeleteCustomer Kind = 315
	KindJoinCustomer   Kind = 316

	KindPutSetting Kind = 165

	KindPutRateQuota    Kind = 320
	KindDeleteRateQuota Kind = 321
	KindConfigureQuotas Kind = 322

	KindDeriveMemoryBudget Kind = 170
	KindPutMemoryBudget    Kind = 171

	KindSettleTokens Kind = 190

	KindConfigureAdoption Kind = 290
	KindAdoptToken        Kind = 291
	KindUpdateAdopted     Kind = 292
	KindImportLogin       Kind = 293
	KindImportSecret      Kind = 470

	KindWriteSecret          Kind = 200
	KindChangeSecretVersions Kind = 201
	KindDeleteSecret         Kind = 202
	KindPutSecretMetadata    Kind = 203
	KindConfigureSecrets     Kind = 204
	KindDeleteSecrets        Kind = 205
	KindCopySecrets          Kind = 206
	KindReplaceUnusedMount   Kind = 207

	KindRotateToken Kind = 340
	KindRevokeKey   Kind = 341

	KindPutEntity         Kind = 230
	KindDeleteEntities    Kind = 231
	KindMergeEntities     Kind = 232
	KindPutEntityAlias    Kind = 233
	KindDeleteEntityAlias Kind = 234
	KindPutGroup          Kind = 235
	KindDeleteGroup       Kind = 236
	KindPutGroupAlias     Kind = 237
	KindDeleteGroupAlias  Kind = 238
	KindEntityLogin       Kind = 239
	KindClaimEntity       Kind = 240
	KindEntityRenewal     Kind = 241

	KindOffboard      Kind = 255
	KindPruneEntities Kind = 256

	KindChangeCertificates Kind = 380

	KindPutLeaseQuota    Kind = 330
	KindDeleteLeaseQuota Kind = 331

	KindPutMFAMethod         Kind = 270
	KindDeleteMFAMethod      Kind = 271
	KindPutMFAEnforcement    Kind = 272
	KindDeleteMFAEnforcement Kind = 273
	KindAddMFASecret         Kind = 274
	KindDestroyMFASecret     Kind = 275
	KindUnlockMFASecret      Kind = 276
	KindVerifyMFA            Kind = 277

	KindPutUnsealKeys   Kind = 285
	KindAdoptUnsealKeys Kind = 286

	KindPutDelegation Kind = 300
	KindAddCeilings   Kind = 301
	KindPutSwitch     Kind = 302

	KindPutArchive           Kind = 480
	KindRecordSelfRevocation Kind = 482

	KindRecoverPolicy  Kind = 490
	KindRecoverSecrets Kind = 491
	KindRecoverMount   Kind = 492
	KindScheduleDrills Kind = 493
	KindRecordDrill    Kind = 494
)

// commandTypes lists every command once, with an empty value to decode its body into.
var commandTypes = map[Kind]func() Command{
	KindInitialize:         func() Command { return new(Initialize) },
	KindOpenSession:        func() Command { return new(OpenSession) },
	KindTick:               func() Command { return new(Tick) },
	KindExpireTokens:       func() Command { return new(ExpireTokens) },
	KindAnnounceMember:     func() Command { return new(AnnounceMember) },
	KindCreateToken:        func() Command { return new(CreateToken) },
	KindUseToken:           func() Command { return new(UseToken) },
	KindRenewToken:         func() Command { return new(RenewToken) },
	KindRevokeToken:        func() Command { return new(RevokeToken) },
	KindRevokeOrphan:       func() Command { return new(RevokeOrphan) },
	KindRevokePrefix:       func() Command { return new(RevokePrefix) },
	KindPutPolicy:          func() Command { return new(PutPolicy) },
	KindDeletePolicy:       func() Command { return new(DeletePolicy) },
	KindPutRole:            func() Command { return new(PutRole) },
	KindDeleteRole:         func() Command { return new(DeleteRole) },
	KindPutMount:           func() Command { return new(PutMount) },
	KindEnableMount:        func() Command { return new(EnableMount) },
	KindTuneMount:          func() Command { return new(TuneMount) },
	KindDisableMount:       func() Command { return new(DisableMount) },
	KindMoveMount:          func() Command { return new(MoveMount) },
	KindPutJoinToken:       func() Command { return new(PutJoinToken) },
	KindUseJoinToken:       func() Command { return new(UseJoinToken) },
	KindPutTrust:           func() Command { return new(PutTrust) },
	KindPutAutopilot:       func() Command { return new(PutAutopilot) },
	KindAdmitNode:          func() Command { return new(AdmitNode) },
	KindPutSuffrage:        func() Command { return new(PutSuffrage) },
	KindTransact:           func() Command { return new(Transact) },
	KindRecordLoginFailure: func() Command { return new(RecordLoginFailure) },
	KindUnlockUser:         func() Command { return new(UnlockUser) },

	KindEnableAudit:       func() Command { return new(EnableAudit) },
	KindDisableAudit:      func() Command { return new(DisableAudit) },
	KindPutAuditHeader:    func() Command { return new(PutAuditHeader) },
	KindDeleteAuditHeader: func() Command { return new(DeleteAuditHeader) },
	KindPurgeDead:         func() Command { return new(PurgeDead) },
	KindForRequest:        func() Command { return new(ForRequest) },

	KindOnce:              func() Command { return new(Once) },
	KindCheckpoint:        func() Command { return new(Checkpoint) },
	KindConfirmCheckpoint: func() Command { return new(ConfirmCheckpoint) },
	KindPutSchedule:       func() Command { return new(PutSchedule) },
	KindDeleteSchedule:    func() Command { return new(DeleteSchedule) },
	KindRecordSnapshot:    func() Command { return new(RecordSnapshot) },
	KindWriteCubbyhole:    func() Command { return new(WriteCubbyhole) },
	KindDeleteCubbyhole:   func() Command { return new(DeleteCubbyhole) },
	KindAddKey:            func() Command { return new(AddKey) },
	KindPutKeyRotation:    func() Command { return new(PutKeyRotation) },
	KindByBatch:           func() Command { return new(ByBatch) },
	KindBatchLogin:        func() Command { return new(BatchLogin) },
	KindIssueBatch:        func() Command { return new(IssueBatch) },

	KindSpendBudget:  func() Command { return new(SpendBudget) },
	KindResizeBudget: func() Command { return new(ResizeBudget) },

	KindPutPlan:        func() Command { return new(PutPlan) },
	KindDeletePlan:     func() Command { return new(DeletePlan) },
	KindPutCustomer:    func() Command { return new(PutCustomer) },
	KindDeleteCustomer: func() Command { return new(DeleteCustomer) },
	KindJoinCustomer:   func() Command { return new(JoinCustomer) },

	KindRotateSealKey:     func() Command { return new(RotateSealKey) },
	KindPutWrappedSealKey: func() Command { return new(PutWrappedSealKey) },

	KindBeginLease:       func() Command { return new(BeginLease) },
	KindCommitLease:      func() Command { return new(CommitLease) },
	KindAbandonLease:     func() Command { return new(AbandonLease) },
	KindIssueLease:       func() Command { return new(IssueLease) },
	KindRenewLease:       func() Command { return new(RenewLease) },
	KindRevokeLease:      func() Command { return new(RevokeLease) },
	KindRevokeForce:      func() Command { return new(RevokeForce) },
	KindFinishRevocation: func() Command { return new(FinishRevocation) },
	KindFailRevocation:   func() Command { return new(FailRevocation) },
	KindRetryRevocation:  func() Command { return new(RetryRevocation) },
	KindPrepare:          func() Command { return new(Prepare) },
	KindEndLeases:        func() Command { return new(EndLeases) },

	KindWrap:   func() Command { return new(Wrap) },
	KindUnwrap: func() Command { return new(Unwrap) },

	KindSetClusterVersion: func() Command { return new(SetClusterVersion) },

	KindRevokeByFilter: func() Command { return new(RevokeByFilter) },
	KindPutLock:        func() Command { return new(PutLock) },
	KindDeleteLock:     func() Command { return new(DeleteLock) },
	KindRecordUses:     func() Command { return new(RecordUses) },

	KindRecordUsage: func() Command { return new(RecordUsage) },
	KindImportKeys:  func() Command { return new(ImportKeys) },

	KindRecoverPolicy:  func() Command { return new(RecoverPolicy) },
	KindRecoverSecrets: func() Command { return new(RecoverSecrets) },
	KindRecoverMount:   func() Command { return new(RecoverMount) },
	KindScheduleDrills: func() Command { return new(ScheduleDrills) },
	KindRecordDrill:    func() Command { return new(RecordDrill) },

	KindPutNotice:     func() Command { return new(PutNotice) },
	KindDeleteNotice:  func() Command { return new(DeleteNotice) },
	KindRecordNotices: func() Command { return new(RecordNotices) },

	KindRevokeOwn:         func() Command { return new(RevokeOwn) },
	KindLockOwn:           func() Command { return new(LockOwn) },
	KindUnlockOwn:         func() Command { return new(UnlockOwn) },
	KindDeleteHolderLocks: func() Command { return new(DeleteHolderLocks) },

	KindChargeToken: func() Command { return new(ChargeToken) },

	KindPutSetting: func() Command { return new(PutSetting) },

	KindPutRateQuota:    func() Command { return new(PutRateQuota) },
	KindDeleteRateQuota: func() Command { return new(DeleteRateQuota) },
	KindConfigureQuotas: func() Command { return new(ConfigureQuotas) },

	KindDeriveMemoryBudget: func() Command { return new(DeriveMemoryBudget) },
	KindPutMemoryBudget:    func() Command { return new(PutMemoryBudget) },

	KindSettleTokens: func() Command { return new(SettleTokens) },

	KindPutDelegation: func() Command { return new(PutDelegation) },
	KindPutSwitch:     func() Command { return new(PutSwitch) },
	KindAddCeilings:   func() Command { return new(AddCeilings) },

	KindConfigureAdoption: func() Command { return new(ConfigureAdoption) },
	KindAdoptToken:        func() Command { return new(AdoptToken) },
	KindUpdateAdopted:     func() Command { return new(UpdateAdopted) },
	KindImportSecret:      func() Command { return new(ImportSecret) },
	KindImportLogin:       func() Command { return new(ImportLogin) },

	KindWriteSecret:          func() Command { return new(WriteSecret) },
	KindChangeSecretVersions: func() Command { return new(ChangeSecretVersions) },
	KindDeleteSecret:         func() Command { return new(DeleteSecret) },
	KindPutSecretMetadata:    func() Command { return new(PutSecretMetadata) },
	KindConfigureSecrets:     func() Command { return new(ConfigureSecrets) },
	KindDeleteSecrets:        func() Command { return new(DeleteSecrets) },
	KindCopySecrets:          func() Command { return new(CopySecrets) },
	KindReplaceUnusedMount:   func() Command { return new(ReplaceUnusedMount) },

	KindRotateToken: func() Command { return new(RotateToken) },
	KindRevokeKey:   func() Command { return new(RevokeKey) },

	KindPutEntity:         func() Command { return new(PutEntity) },
	KindDeleteEntities:    func() Command { return new(DeleteEntities) },
	KindMergeEntities:     func() Command { return new(MergeEntities) },
	KindPutEntityAlias:    func() Command { return new(PutEntityAlias) },
	KindDeleteEntityAlias: func() Command { return new(DeleteEntityAlias) },
	KindPutGroup:          func() Command { return new(PutGroup) },
	KindDeleteGroup:       func() Command { return new(DeleteGroup) },
	KindPutGroupAlias:     func() Command { return new(PutGroupAlias) },
	KindDeleteGroupAlias:  func() Command { return new(DeleteGroupAlias) },
	KindEntityLogin:       func() Command { return new(EntityLogin) },
	KindClaimEntity:       func() Command { return new(ClaimEntity) },
	KindEntityRenewal:     func() Command { return new(EntityRenewal) },

	KindOffboard:      func() Command { return new(Offboard) },
	KindPruneEntities: func() Command { return new(PruneEntities) },

	KindChangeCertificates: func() Command { return new(ChangeCertificates) },

	KindPutLeaseQuota:    func() Command { return new(PutLeaseQuota) },
	KindDeleteLeaseQuota: func() Command { return new(DeleteLeaseQuota) },

	KindPutMFAMethod:         func() Command { return new(PutMFAMethod) },
	KindDeleteMFAMethod:      func() Command { return new(DeleteMFAMethod) },
	KindPutMFAEnforcement:    func() Command { return new(PutMFAEnforcement) },
	KindDeleteMFAEnforcement: func() Command { return new(DeleteMFAEnforcement) },
	KindAddMFASecret:         func() Command { return new(AddMFASecret) },
	KindDestroyMFASecret:     func() Command { return new(DestroyMFASecret) },
	KindUnlockMFASecret:      func() Command { return new(UnlockMFASecret) },
	KindVerifyMFA:            func() Command { return new(VerifyMFA) },

	KindAdoptUnsealKeys: func() Command { return new(AdoptUnsealKeys) },
	KindPutUnsealKeys:   func() Command { return new(PutUnsealKeys) },

	KindPutArchive:           func() Command { return new(PutArchive) },
	KindRecordSelfRevocation: func() Command { return new(RecordSelfRevocation) },
}
