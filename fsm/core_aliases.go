package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// The types of package [core]; see `go doc ./fsm/internal/core NAME`.
type (
	AddCeilings          = core.AddCeilings
	AddKey               = core.AddKey
	Answer               = core.Answer
	AttachedLock         = core.AttachedLock
	BatchIssuer          = core.BatchIssuer
	BatchLogin           = core.BatchLogin
	BatchToken           = core.BatchToken
	ByBatch              = core.ByBatch
	Caller               = core.Caller
	CeilingToken         = core.CeilingToken
	Change               = core.Change
	ChargeToken          = core.ChargeToken
	ClusterIdentity      = core.ClusterIdentity
	Code                 = core.Code
	Command              = core.Command
	CreateToken          = core.CreateToken
	Deduplication        = core.Deduplication
	Delegation           = core.Delegation
	DeleteAuditHeader    = core.DeleteAuditHeader
	DeleteLock           = core.DeleteLock
	DeletePolicy         = core.DeletePolicy
	DeleteRole           = core.DeleteRole
	DeriveMemoryBudget   = core.DeriveMemoryBudget
	DisableAudit         = core.DisableAudit
	DisableMount         = core.DisableMount
	EnableAudit          = core.EnableAudit
	EnableMount          = core.EnableMount
	Entry                = core.Entry
	Error                = core.Error
	Event                = core.Event
	EventDetail          = core.EventDetail
	EventType            = core.EventType
	ExpireTokens         = core.ExpireTokens
	ExtraRequests        = core.ExtraRequests
	ForRequest           = core.ForRequest
	GrantedTTL           = core.GrantedTTL
	Group                = core.Group
	HeaderRow            = core.HeaderRow
	HolderLock           = core.HolderLock
	ImportOutcome        = core.ImportOutcome
	Initialize           = core.Initialize
	IssueBatch           = core.IssueBatch
	Item                 = core.Item
	Kind                 = core.Kind
	LastRestore          = core.LastRestore
	LimitSources         = core.LimitSources
	ListedToken          = core.ListedToken
	Listing              = core.Listing
	Lock                 = core.Lock
	Login                = core.Login
	MemoryBudget         = core.MemoryBudget
	MemoryLevel          = core.MemoryLevel
	MemoryStatus         = core.MemoryStatus
	MountTable           = core.MountTable
	MoveMount            = core.MoveMount
	Once                 = core.Once
	OpenSession          = core.OpenSession
	OwnTrees             = core.OwnTrees
	Owner                = core.Owner
	PendingDeaths        = core.PendingDeaths
	Prepare              = core.Prepare
	PreselectionRequest  = core.PreselectionRequest
	PurgeDead            = core.PurgeDead
	PurgeProgress        = core.PurgeProgress
	PutAuditHeader       = core.PutAuditHeader
	PutDelegation        = core.PutDelegation
	PutKeyRotation       = core.PutKeyRotation
	PutLock              = core.PutLock
	PutMemoryBudget      = core.PutMemoryBudget
	PutMount             = core.PutMount
	PutPolicy            = core.PutPolicy
	PutRole              = core.PutRole
	PutSetting           = core.PutSetting
	PutSwitch            = core.PutSwitch
	Read                 = core.Read
	RecentRevocation     = core.RecentRevocation
	RecordSelfRevocation = core.RecordSelfRevocation
	RecordUses           = core.RecordUses
	RenewToken           = core.RenewToken
	Renewal              = core.Renewal
	ResizeBudget         = core.ResizeBudget
	RestoreChange        = core.RestoreChange
	RestoreEffect        = core.RestoreEffect
	Result               = core.Result
	ResultRow            = core.ResultRow
	RevocationReport     = core.RevocationReport
	RevokeForce          = core.RevokeForce
	RevokeKey            = core.RevokeKey
	RevokeOrphan         = core.RevokeOrphan
	RevokePrefix         = core.RevokePrefix
	RevokeToken          = core.RevokeToken
	Rotation             = core.Rotation
	Rotations            = core.Rotations
	RowKind              = core.RowKind
	Rules                = core.Rules
	SessionID            = core.SessionID
	SessionResultRow     = core.SessionResultRow
	SessionRow           = core.SessionRow
	SetClusterVersion    = core.SetClusterVersion
	SettleTokens         = core.SettleTokens
	SpendBudget          = core.SpendBudget
	StorageRow           = core.StorageRow
	Switch               = core.Switch
	TTLRules             = core.TTLRules
	Target               = core.Target
	Tick                 = core.Tick
	BeginEra             = core.BeginEra
	TokenBudgets         = core.TokenBudgets
	TokenDeath           = core.TokenDeath
	TokenRowDecoder      = core.TokenRowDecoder
	TokenStatus          = core.TokenStatus
	Tokens               = core.Tokens
	Transact             = core.Transact
	TuneMount            = core.TuneMount
	Use                  = core.Use
	UseToken             = core.UseToken
	Write                = core.Write
	WriteKind            = core.WriteKind
)

// The constants of package [core]; see `go doc ./fsm/internal/core NAME`.
const (
	ArchiveVersion           = core.ArchiveVersion
	BudgetHistoryVersion     = core.BudgetHistoryVersion
	ClusterVersion           = core.ClusterVersion
	Conflict                 = core.Conflict
	CreatorVersion           = core.CreatorVersion
	CustomerVersion          = core.CustomerVersion
	DeathExpired             = core.DeathExpired
	DeathRevoked             = core.DeathRevoked
	DeathUsedUp              = core.DeathUsedUp
	DelegationVersion        = core.DelegationVersion
	DialectVersion           = core.DialectVersion
	EntryVersion             = core.EntryVersion
	EscrowVersion            = core.EscrowVersion
	EventBudgetChanged       = core.EventBudgetChanged
	EventBudgetExhausted     = core.EventBudgetExhausted
	EventBudgetLow           = core.EventBudgetLow
	EventKeyRevoked          = core.EventKeyRevoked
	EventLeaderChanged       = core.EventLeaderChanged
	EventLeaseFailed         = core.EventLeaseFailed
	EventLeaseIssued         = core.EventLeaseIssued
	EventLeaseParked         = core.EventLeaseParked
	EventLeaseRenewed        = core.EventLeaseRenewed
	EventLeaseRevoked        = core.EventLeaseRevoked
	EventLeaseRevoking       = core.EventLeaseRevoking
	EventPolicyChanged       = core.EventPolicyChanged
	EventQuotaChanged        = core.EventQuotaChanged
	EventTokenCreated        = core.EventTokenCreated
	EventTokenExpired        = core.EventTokenExpired
	EventTokenLocked         = core.EventTokenLocked
	EventTokenRenewed        = core.EventTokenRenewed
	EventTokenRevoked        = core.EventTokenRevoked
	EventTokenRotated        = core.EventTokenRotated
	EventTokenUnlocked       = core.EventTokenUnlocked
	EventTokenUsedUp         = core.EventTokenUsedUp
	ExtraRequestsVersion     = core.ExtraRequestsVersion
	BatchFilterVersion       = core.BatchFilterVersion
	FilterVersion            = core.FilterVersion
	Forbidden                = core.Forbidden
	FullNameVersion          = core.FullNameVersion
	HolderLockPrefix         = core.HolderLockPrefix
	IdentityVersion          = core.IdentityVersion
	InheritanceVersion       = core.InheritanceVersion
	Invalid                  = core.Invalid
	KeptStorageVersion       = core.KeptStorageVersion
	KeyEnded                 = core.KeyEnded
	KeyExists                = core.KeyExists
	KeyExpired               = core.KeyExpired
	KeyImported              = core.KeyImported
	KeyReused                = core.KeyReused
	KeyRightsVersion         = core.KeyRightsVersion
	KeyVersion               = core.KeyVersion
	KindAddCeilings          = core.KindAddCeilings
	KindAddKey               = core.KindAddKey
	KindBatchLogin           = core.KindBatchLogin
	KindByBatch              = core.KindByBatch
	KindChargeToken          = core.KindChargeToken
	KindCreateToken          = core.KindCreateToken
	KindDeleteAuditHeader    = core.KindDeleteAuditHeader
	KindDeleteLock           = core.KindDeleteLock
	KindDeletePolicy         = core.KindDeletePolicy
	KindDeleteRole           = core.KindDeleteRole
	KindDeriveMemoryBudget   = core.KindDeriveMemoryBudget
	KindDisableAudit         = core.KindDisableAudit
	KindDisableMount         = core.KindDisableMount
	KindEnableAudit          = core.KindEnableAudit
	KindEnableMount          = core.KindEnableMount
	KindExpireTokens         = core.KindExpireTokens
	KindForRequest           = core.KindForRequest
	KindInitialize           = core.KindInitialize
	KindIssueBatch           = core.KindIssueBatch
	KindMoveMount            = core.KindMoveMount
	KindOnce                 = core.KindOnce
	KindOpenSession          = core.KindOpenSession
	KindPrepare              = core.KindPrepare
	KindPurgeDead            = core.KindPurgeDead
	KindPutAuditHeader       = core.KindPutAuditHeader
	KindPutDelegation        = core.KindPutDelegation
	KindPutKeyRotation       = core.KindPutKeyRotation
	KindPutLock              = core.KindPutLock
	KindPutMemoryBudget      = core.KindPutMemoryBudget
	KindPutMount             = core.KindPutMount
	KindPutPolicy            = core.KindPutPolicy
	KindPutRole              = core.KindPutRole
	KindPutSetting           = core.KindPutSetting
	KindPutSwitch            = core.KindPutSwitch
	KindRecordSelfRevocation = core.KindRecordSelfRevocation
	KindRecordUses           = core.KindRecordUses
	KindRenewToken           = core.KindRenewToken
	KindResizeBudget         = core.KindResizeBudget
	KindRevokeForce          = core.KindRevokeForce
	KindRevokeKey            = core.KindRevokeKey
	KindRevokeOrphan         = core.KindRevokeOrphan
	KindRevokePrefix         = core.KindRevokePrefix
	KindRevokeToken          = core.KindRevokeToken
	KindSetClusterVersion    = core.KindSetClusterVersion
	KindSettleTokens         = core.KindSettleTokens
	KindSpendBudget          = core.KindSpendBudget
	KindTick                 = core.KindTick
	KindTransact             = core.KindTransact
	KindTuneMount            = core.KindTuneMount
	KindUseToken             = core.KindUseToken
	LineageVersion           = core.LineageVersion
	CalendarVersion          = core.CalendarVersion
	PolicyOptionsVersion     = core.PolicyOptionsVersion
	MaxBatchContent          = core.MaxBatchBytes
	MaxBatchPath             = core.MaxBatchPath
	MaxBatchTTL              = core.MaxBatchTTL
	MaxCeilingBytes          = core.MaxCeilingBytes
	MaxCeilingTokens         = core.MaxCeilingTokens
	MaxEntryBytes            = core.MaxEntryBytes
	MaxHolderLocks           = core.MaxHolderLocks
	MaxLargeTokens           = core.MaxLargeTokens
	MaxLife                  = core.MaxLife
	MaxMemoryBudget          = core.MaxMemoryBudget
	MaxMounts                = core.MaxMounts
	MaxNodeSessions          = core.MaxNodeSessions
	MaxOwnTargets            = core.MaxOwnTargets
	MaxOwnTokens             = core.MaxOwnTokens
	MaxSessions              = core.MaxSessions
	MaxTokenBytes            = core.MaxTokenBytes
	MaxTransactionBytes      = core.MaxTransactBytes
	MaxTransactionItems      = core.MaxTransactItems
	MaxUses                  = core.MaxUses
	MaxWindow                = core.MaxWindow
	MaxWindowBytes           = core.MaxWindowBytes
	MemoryBudgetVersion      = core.MemoryBudgetVersion
	MemoryFull               = core.MemoryFull
	MemoryLow                = core.MemoryLow
	MemoryOK                 = core.MemoryOK
	MigrationVersion         = core.MigrationVersion
	MinMemoryBudget          = core.MinMemoryBudget
	NamedOnlyVersion         = core.NamedOnlyVersion
	NoSession                = core.NoSession
	NotFound                 = core.NotFound
	OutcomeUnknown           = core.OutcomeUnknown
	OwnTreeVersion           = core.OwnTreeVersion
	ConstraintsVersion       = core.ConstraintsVersion
	OriginVersion            = core.OriginVersion
	ProofVersion             = core.ProofVersion
	QuotaVersion             = core.QuotaVersion
	RecoveryVersion          = core.RecoveryVersion
	Replayed                 = core.Replayed
	RestoreKeeps             = core.RestoreKeeps
	RestoreEnded             = core.RestoreEnded
	RestoreOmits             = core.RestoreOmits
	RestoreRemoves           = core.RestoreRemoves
	RestoreReturns           = core.RestoreReturns
	RestoreReverts           = core.RestoreReverts
	RowAnswer                = core.RowAnswer
	RowAuditDevice           = core.RowAuditDevice
	RowAuditHeader           = core.RowAuditHeader
	RowBatchIssuer           = core.RowBatchIssuer
	RowBudgetHistory         = core.RowBudgetHistory
	RowChange                = core.RowChange
	RowCustomer              = core.RowCustomer
	RowDerivingMount         = core.RowDerivingMount
	RowDisabledMount         = core.RowDisabledMount
	RowEntity                = core.RowEntity
	RowGroup                 = core.RowGroup
	RowGroupEpoch            = core.RowGroupEpoch
	RowHeader                = core.RowHeader
	RowHolderLock            = core.RowHolderLock
	RowKeyring               = core.RowKeyring
	RowLastRestore           = core.RowLastRestore
	RowCalendar              = core.RowCalendar
	RowLock                  = core.RowLock
	RowRevokedFilter         = core.RowRevokedFilter
	RowLostRange             = core.RowLostRange
	RowMemoryBudget          = core.RowMemoryBudget
	RowMount                 = core.RowMount
	RowPathPrefixRevocation  = core.RowPathPrefixRevocation
	RowPlan                  = core.RowPlan
	RowPolicy                = core.RowPolicy
	RowPurgeProgress         = core.RowPurgeProgress
	RowReceipt               = core.RowReceipt
	RowRecentRevocation      = core.RowRecentRevocation
	RowRequest               = core.RowRequest
	RowRetiredEntity         = core.RowRetiredEntity
	RowRevokedPath           = core.RowRevokedPath
	RowRevokedToken          = core.RowRevokedToken
	RowRole                  = core.RowRole
	RowRotation              = core.RowRotation
	RowSession               = core.RowSession
	RowSessionResult         = core.RowSessionResult
	RowSetting               = core.RowSetting
	RowStorage               = core.RowStorage
	RowToken                 = core.RowToken
	RowTokenBudget           = core.RowTokenBudget
	RowUseTracking           = core.RowUseTracking
	SecretsMountType         = core.SecretsMountType
	SecretsVersion           = core.SecretsVersion
	SessionIdle              = core.SessionIdle
	SwitchAPIKeys            = core.SwitchAPIKeys
	SwitchCreators           = core.SwitchCreators
	SwitchDelegation         = core.SwitchDelegation
	SwitchKVFolders          = core.SwitchKVFolders
	SwitchLoginProof         = core.SwitchLoginProof
	SwitchMachines           = core.SwitchMachines
	SwitchSignedLogins       = core.SwitchSignedLogins
	SwitchCustomerNames      = core.SwitchCustomerNames
	SwitchParameterDefaults  = core.SwitchParameterDefaults
	SwitchesVersion          = core.SwitchesVersion
	TemplatesVersion         = core.TemplatesVersion
	TokenBudgetVersion       = core.TokenBudgetVersion
	TooMany                  = core.TooMany
	Unavailable              = core.Unavailable
	UsageVersion             = core.UsageVersion
	UseResolution            = core.UseResolution
	WriteDelete              = core.WriteDelete
	WriteDeletePrefix        = core.WriteDeletePrefix
	WritePut                 = core.WritePut
)

// UndoVersion is the cluster version from which a request can be undone.
const UndoVersion = core.UndoVersion

// The description of a destructive request.
type (
	RequestNote    = core.RequestNote
	RequestSubject = core.RequestSubject
)

// The values of RequestSubject.
const (
	EndsCaller      = core.EndsCaller
	EndsTokens      = core.EndsTokens
	EndsLeases      = core.EndsLeases
	EndsRule        = core.EndsRule
	EndsSecrets     = core.EndsSecrets
	EndsObject      = core.EndsObject
	EndsMount       = core.EndsMount
	EndsOther       = core.EndsOther
	EndsRuleVersion = core.EndsRuleVersion
)

// The errors of package [core]; see `go doc ./fsm/internal/core NAME`.
var (
	ErrClusterVersion = core.ErrClusterVersion
	ErrCorrupt        = core.ErrCorrupt
)

// The types of package [restore]; see `go doc ./fsm/internal/restore NAME`.
type (
	ChangeName      = restore.ChangeName
	LaterChange     = restore.LaterChange
	LaterChangeKind = restore.LaterChangeKind
	LaterChanges    = restore.LaterChanges
	RestoreEffects  = restore.RestoreEffects
	RestoreReport   = restore.RestoreReport
	RestoredToken   = restore.RestoredToken
	RewindConfig    = restore.RewindConfig
	RewindMode      = restore.RewindMode
	SnapshotKeys    = restore.SnapshotKeys
)

// The constants of package [restore]; see `go doc ./fsm/internal/restore NAME`.
const (
	LaterDeletion     = restore.LaterDeletion
	LaterDestruction  = restore.LaterDestruction
	LaterDisable      = restore.LaterDisable
	LaterEnforcement  = restore.LaterEnforcement
	LaterOverwrite    = restore.LaterOverwrite
	LaterRemoval      = restore.LaterRemoval
	LaterRevocation   = restore.LaterRevocation
	LaterRotation     = restore.LaterRotation
	LaterUse          = restore.LaterUse
	RewindExactly     = restore.RewindExactly
	RewindForRecovery = restore.RewindForRecovery
	RewindForRestore  = restore.RewindForRestore
)

// The types of namespaces; see `go doc ./fsm/internal/core NAME`.
type (
	InNamespace       = core.InNamespace
	CreateNamespace   = core.CreateNamespace
	DescribeNamespace = core.DescribeNamespace
	LockNamespace     = core.LockNamespace
	LimitNamespace    = core.LimitNamespace
	UnlockNamespace   = core.UnlockNamespace
	DeleteNamespace   = core.DeleteNamespace
	AllowNamespace    = core.AllowNamespace
)

// The constants of namespaces.
const (
	NamespaceVersion      = core.NamespaceVersion
	EventNamespaceChanged = core.EventNamespaceChanged
)
