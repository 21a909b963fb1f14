package core

// Kind is the number of a command on the wire and on disk: never renumber or reuse one. Each feature
// declares its own, and NewRegistry refuses a duplicate.
type Kind uint16

// The kinds of the commands; see Kind.
const (
	KindInitialize           Kind = 1
	KindOpenSession          Kind = 2
	KindTick                 Kind = 3
	KindExpireTokens         Kind = 4
	KindCreateToken          Kind = 10
	KindUseToken             Kind = 11
	KindRenewToken           Kind = 12
	KindRevokeToken          Kind = 13
	KindRevokeOrphan         Kind = 14
	KindRevokePrefix         Kind = 15
	KindPutPolicy            Kind = 20
	KindDeletePolicy         Kind = 21
	KindPutRole              Kind = 22
	KindDeleteRole           Kind = 23
	KindPutMount             Kind = 24
	KindEnableMount          Kind = 25
	KindTuneMount            Kind = 26
	KindDisableMount         Kind = 27
	KindMoveMount            Kind = 28
	KindTransact             Kind = 50
	KindEnableAudit          Kind = 60
	KindDisableAudit         Kind = 61
	KindPutAuditHeader       Kind = 62
	KindDeleteAuditHeader    Kind = 63
	KindPurgeDead            Kind = 64
	KindForRequest           Kind = 65
	KindOnce                 Kind = 90
	KindAddKey               Kind = 100
	KindPutKeyRotation       Kind = 101
	KindByBatch              Kind = 102
	KindBatchLogin           Kind = 103
	KindIssueBatch           Kind = 104
	KindRevokeForce          Kind = 116
	KindPrepare              Kind = 120
	KindSetClusterVersion    Kind = 140
	KindPutLock              Kind = 152
	KindDeleteLock           Kind = 153
	KindRecordUses           Kind = 154
	KindChargeToken          Kind = 160
	KindPutSetting           Kind = 165
	KindDeriveMemoryBudget   Kind = 170
	KindPutMemoryBudget      Kind = 171
	KindSettleTokens         Kind = 190
	KindPutDelegation        Kind = 300
	KindAddCeilings          Kind = 301
	KindPutSwitch            Kind = 302
	KindSpendBudget          Kind = 310
	KindResizeBudget         Kind = 311
	KindRevokeKey            Kind = 341
	KindRecordSelfRevocation Kind = 482
	KindBeginEra             Kind = 620
	KindInNamespace          Kind = 645
	KindCreateNamespace      Kind = 646
	KindDescribeNamespace    Kind = 647
	KindLockNamespace        Kind = 648
	KindUnlockNamespace      Kind = 649
	KindDeleteNamespace      Kind = 650
	KindLimitNamespace       Kind = 651
	KindAllowNamespace       Kind = 655
)

// coreFeature describes the core to a Registry.
var coreFeature = Feature{
	Commands: []Command{
		new(Initialize), new(OpenSession), new(Tick), new(ExpireTokens), new(CreateToken), new(UseToken),
		new(RenewToken), new(RevokeToken), new(RevokeOrphan), new(RevokePrefix), new(PutPolicy),
		new(DeletePolicy), new(PutRole), new(DeleteRole), new(PutMount), new(EnableMount), new(TuneMount),
		new(DisableMount), new(MoveMount), new(Transact), new(EnableAudit), new(DisableAudit),
		new(PutAuditHeader), new(DeleteAuditHeader), new(PurgeDead), new(ForRequest), new(Once),
		new(AddKey), new(PutKeyRotation), new(ByBatch), new(BatchLogin), new(IssueBatch), new(RevokeForce),
		new(Prepare), new(SetClusterVersion), new(PutLock), new(DeleteLock), new(RecordUses),
		new(ChargeToken), new(PutSetting), new(DeriveMemoryBudget), new(PutMemoryBudget), new(SettleTokens),
		new(PutDelegation), new(AddCeilings), new(PutSwitch), new(SpendBudget), new(ResizeBudget),
		new(RevokeKey), new(RecordSelfRevocation), new(BeginEra),
		new(InNamespace), new(CreateNamespace), new(DescribeNamespace), new(LockNamespace), new(UnlockNamespace),
		new(DeleteNamespace), new(LimitNamespace), new(AllowNamespace),
	},
	// Even a policy that only grants can restrict, because its rule for a longer path replaces a wider one.
	RestrictingEdits:     []string{"policy", "token_role", "setting", "mount", ChangeOfEntity, changeOfGroup},
	RestrictingCreations: []string{"policy", "setting", changeOfGroup},
}
