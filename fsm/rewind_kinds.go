package fsm

// rewindRule says what becomes of a later command in a restore to a moment.
type rewindRule string

const (
	// The tokens that the command ends, uses, shortens or rotates stay so. Its other effects are undone.
	rewindTokens rewindRule = "tokens"
	// The command takes away or gives what a removal can describe. The part that takes away holds.
	rewindRemovals rewindRule = "removals"
	// The command holds as far as keepCommand repeats it.
	rewindRepeats rewindRule = "repeats"
	// MergeClusterState takes the effect from the present state, so no name undoes it.
	rewindPresent rewindRule = "present"
	// The command is undone. It adds something, changes data or limits, or is housekeeping.
	rewindUndoes rewindRule = "undoes"
	// The command in the wrapper decides.
	rewindInner rewindRule = "inner"
)

// rewindKinds lists every command once. A new command that takes access away must hold.
var rewindKinds = map[rewindRule][]Kind{
	rewindInner: {KindForRequest, KindOnce, KindByBatch},
	rewindTokens: {
		KindUseToken, KindChargeToken, KindRenewToken, KindRevokeToken, KindRevokeOrphan, KindRevokePrefix,
		KindRevokeByFilter, KindRevokeOwn, KindRevokeLease, KindRevokeForce, KindRevokeKey, KindRotateToken,
		KindUnwrap, KindMoveMount, KindUpdateAdopted, KindExpireTokens, KindOffboard, KindRecordSelfRevocation,
	},
	rewindRemovals: {
		KindPutPolicy, KindRecoverPolicy, KindDeletePolicy, KindPutRole, KindDeleteRole, KindPutSetting,
		KindDisableMount, KindRecoverMount,
		KindPutEntity, KindDeleteEntities, KindMergeEntities, KindPutEntityAlias, KindDeleteEntityAlias,
		KindPutGroup, KindDeleteGroup, KindPutGroupAlias, KindDeleteGroupAlias,
		KindEntityLogin, KindEntityRenewal, KindImportLogin,
		KindPutMFAMethod, KindDeleteMFAMethod, KindPutMFAEnforcement, KindDeleteMFAEnforcement,
		KindPutCustomer, KindDeleteCustomer, KindPutNotice, KindDeleteNotice,
	},
	rewindRepeats: {
		KindTransact, KindBatchLogin, KindPrepare, KindIssueLease, KindBeginLease, KindRenewLease,
		KindChangeCertificates, KindChangeSecretVersions, KindDeleteCubbyhole, KindAddCeilings, KindJoinCustomer,
	},
	rewindPresent: {
		KindInitialize, KindOpenSession, KindTick, KindSetClusterVersion, KindAnnounceMember, KindAdmitNode,
		KindPutSuffrage, KindPutJoinToken, KindUseJoinToken, KindPutTrust, KindPutAutopilot,
		KindEnableAudit, KindDisableAudit, KindPutAuditHeader, KindDeleteAuditHeader,
		KindPutSchedule, KindDeleteSchedule, KindRecordSnapshot, KindPutArchive, KindScheduleDrills, KindRecordDrill,
		KindAddKey, KindPutKeyRotation, KindRotateSealKey, KindPutWrappedSealKey, KindPutUnsealKeys,
		KindAdoptUnsealKeys, KindDeriveMemoryBudget, KindPutMemoryBudget, KindConfigureAdoption,
		KindRecordLoginFailure, KindUnlockUser, KindPutLock, KindLockOwn, KindPutDelegation, KindPutSwitch,
		KindAddMFASecret, KindDestroyMFASecret, KindUnlockMFASecret, KindVerifyMFA,
		KindSpendBudget, KindResizeBudget, KindPutPlan, KindRecordUses, KindRecordUsage,
		KindAbandonLease, KindFinishRevocation, KindFailRevocation, KindRetryRevocation, KindEndLeases,
	},
	rewindUndoes: {
		KindCreateToken, KindIssueBatch, KindImportKeys, KindAdoptToken, KindWrap, KindCommitLease, KindClaimEntity,
		KindEnableMount, KindPutMount, KindTuneMount, KindReplaceUnusedMount,
		KindWriteSecret, KindImportSecret, KindDeleteSecret, KindDeleteSecrets, KindCopySecrets, KindRecoverSecrets,
		KindPutSecretMetadata, KindConfigureSecrets, KindWriteCubbyhole,
		KindDeleteLock, KindUnlockOwn, KindDeleteHolderLocks,
		KindPutRateQuota, KindDeleteRateQuota, KindConfigureQuotas, KindPutLeaseQuota, KindDeleteLeaseQuota,
		KindDeletePlan, KindRecordNotices,
		KindPurgeDead, KindSettleTokens, KindPruneEntities, KindCheckpoint, KindConfirmCheckpoint,
	},
}
