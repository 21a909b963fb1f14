package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/binding"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/journal"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/plugincatalog"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/token"
)

// The types of package [members]; see `go doc ./fsm/internal/feature/members NAME`.
type (
	AdmissionStatus = members.AdmissionStatus
	AdmitNode       = members.AdmitNode
	AnnounceMember  = members.AnnounceMember
	AuthorityStatus = members.AuthorityStatus
	Autopilot       = members.Autopilot
	AutopilotServer = members.AutopilotServer
	AutopilotStatus = members.AutopilotStatus
	CheckReport     = members.CheckReport
	ClusterStatus   = members.ClusterStatus
	HealthCause     = members.HealthCause
	HealthProblem   = members.HealthProblem
	Incarnation     = members.Incarnation
	IncarnationRow  = members.IncarnationRow
	JoinHash        = members.JoinHash
	JoinToken       = members.JoinToken
	Member          = members.Member
	MemberSeal      = members.MemberSeal
	Membership      = members.Membership
	NodeCheck       = members.NodeCheck
	NodeKey         = members.NodeKey
	NodeSeal        = members.NodeSeal
	PutAutopilot    = members.PutAutopilot
	PutJoinToken    = members.PutJoinToken
	PutSuffrage     = members.PutSuffrage
	PutTrust        = members.PutTrust
	SealStatus      = members.SealStatus
	Server          = members.Server
	SnapshotExport  = members.SnapshotExport
	Suffrage        = members.Suffrage
	Trust           = members.Trust
	TrustStatus     = members.TrustStatus
	UseJoinToken    = members.UseJoinToken
)

// The constants of package [members]; see `go doc ./fsm/internal/feature/members NAME`.
const (
	CauseArchive       = members.CauseArchive
	CauseAudit         = members.CauseAudit
	CauseBehind        = members.CauseBehind
	CauseCutOff        = members.CauseCutOff
	CauseDiskFailed    = members.CauseDiskFailed
	CauseDiskSlow      = members.CauseDiskSlow
	CauseDuplicate     = members.CauseDuplicate
	CauseNoLeader      = members.CauseNoLeader
	CauseNoQuorum      = members.CauseNoQuorum
	CauseRemoved       = members.CauseRemoved
	CauseSecondCluster = members.CauseSecondCluster
	CauseStarting      = members.CauseStarting
	CauseUninitialized = members.CauseUninitialized
	CheckBroken        = members.CheckBroken
	CheckMismatch      = members.CheckMismatch
	CheckOK            = members.CheckOK
	CheckUnknown       = members.CheckUnknown
	CheckUnreachable   = members.CheckUnreachable
	KindAdmitNode      = members.KindAdmitNode
	KindAnnounceMember = members.KindAnnounceMember
	KindPutAutopilot   = members.KindPutAutopilot
	KindPutJoinToken   = members.KindPutJoinToken
	KindPutSuffrage    = members.KindPutSuffrage
	KindPutTrust       = members.KindPutTrust
	KindUseJoinToken   = members.KindUseJoinToken
	MaxJoinTTL         = members.MaxJoinTTL
	NonVoter           = members.NonVoter
	RowAutopilot       = members.RowAutopilot
	RowIncarnation     = members.RowIncarnation
	RowJoinToken       = members.RowJoinToken
	RowMember          = members.RowMember
	RowTrust           = members.RowTrust
	ShamirSeal         = members.ShamirSeal
	SuffrageVersion    = members.SuffrageVersion
	UnknownAge         = members.UnknownAge
	ZonesVersion       = members.ZonesVersion
	UnknownJoinToken   = members.UnknownJoinToken
	Voter              = members.Voter
)

// The types of package journal.
type (
	Journal      = journal.Journal
	JournalEntry = journal.Entry
)

// The types of package [site]; see `go doc ./fsm/internal/feature/site NAME`.
type (
	AdoptUnsealKeys   = site.AdoptUnsealKeys
	ArchiveAccess     = site.ArchiveAccess
	ArchiveConfig     = site.ArchiveConfig
	ArchiveLocation   = site.ArchiveLocation
	ArchiveMoment     = site.ArchiveMoment
	ArchiveRestore    = site.ArchiveRestore
	ArchiveRewind     = site.ArchiveRewind
	ArchiveRole       = site.ArchiveRole
	ArchiveSetup      = site.ArchiveSetup
	ArchiveSpan       = site.ArchiveSpan
	ArchiveStatus     = site.ArchiveStatus
	ArchiveTenure     = site.ArchiveTenure
	ArchiveTimeline   = site.ArchiveTimeline
	Checkpoint        = site.Checkpoint
	ConfirmCheckpoint = site.ConfirmCheckpoint
	DeleteSchedule    = site.DeleteSchedule
	DrillRequest      = site.DrillRequest
	DrillRun          = site.DrillRun
	Drills            = site.Drills
	KeyHistory        = site.KeyHistory
	Maintenance       = site.Maintenance
	OpeningKeys       = site.OpeningKeys
	Promotion         = site.Promotion
	PromotionRequest  = site.PromotionRequest
	PutArchive        = site.PutArchive
	PutSchedule       = site.PutSchedule
	PutUnsealKeys     = site.PutUnsealKeys
	PutWrappedSealKey = site.PutWrappedSealKey
	RecordDrill       = site.RecordDrill
	RecordFolders     = site.RecordFolders
	RecordSnapshot    = site.RecordSnapshot
	RestorePoint      = site.RestorePoint
	RotateSealKey     = site.RotateSealKey
	S3Target          = site.S3Target
	Schedule          = site.Schedule
	ScheduleDrills    = site.ScheduleDrills
	ScheduleFolder    = site.ScheduleFolder
	ShareFingerprint  = site.ShareFingerprint
	SnapshotRun       = site.SnapshotRun
	StateHash         = site.StateHash
	Succession        = site.Succession
	UnsealKeySet      = site.UnsealKeySet
	UnsealKeys        = site.UnsealKeys
)

// The constants of package [site]; see `go doc ./fsm/internal/feature/site NAME`.
const (
	ArchiveClaimKeyContext = site.ArchiveClaimKeyContext
	ArchiveSealKeysContext = site.ArchiveSealKeysContext
	ArchiveSecretContext   = site.ArchiveSecretContext
	EmergencyRootPath      = site.EmergencyRootPath
	KindAdoptUnsealKeys    = site.KindAdoptUnsealKeys
	KindCheckpoint         = site.KindCheckpoint
	KindConfirmCheckpoint  = site.KindConfirmCheckpoint
	KindDeleteSchedule     = site.KindDeleteSchedule
	KindPutArchive         = site.KindPutArchive
	KindPutSchedule        = site.KindPutSchedule
	KindPutUnsealKeys      = site.KindPutUnsealKeys
	KindPutWrappedSealKey  = site.KindPutWrappedSealKey
	KindRecordDrill        = site.KindRecordDrill
	KindRecordSnapshot     = site.KindRecordSnapshot
	KindRotateSealKey      = site.KindRotateSealKey
	KindScheduleDrills     = site.KindScheduleDrills
	LastBackupVersion      = site.LastBackupVersion
	MaxArchiveCACert       = site.MaxArchiveCACert
	MaxRetain              = site.MaxRetain
	MaxUnsealKeys          = site.MaxUnsealKeys
	MinArchiveInterval     = site.MinArchiveInterval
	MinArchiveStopAfter    = site.MinArchiveStopAfter
	MinSnapshotInterval    = site.MinSnapshotInterval
	ReplayTimeout          = site.ReplayTimeout
	RoleDemoting           = site.RoleDemoting
	RolePrimary            = site.RolePrimary
	RoleReplaced           = site.RoleReplaced
	RoleStandby            = site.RoleStandby
	RowArchive             = site.RowArchive
	RowKeyHistory          = site.RowKeyHistory
	RowLastBackup          = site.RowLastBackup
	RowRestoredUnsealKeys  = site.RowRestoredUnsealKeys
	RowSchedule            = site.RowSchedule
	RowUnsealKeys          = site.RowUnsealKeys
	S3Version              = site.S3Version
	ScheduleFoldersVersion = site.ScheduleFoldersVersion
	SealVersion            = site.SealVersion
	SnapshotReadVersion    = site.SnapshotReadVersion
	UnsealVersion          = site.UnsealVersion
	VerifyTimeout          = site.VerifyTimeout
)

// The errors of package [site]; see `go doc ./fsm/internal/feature/site NAME`.
var (
	ErrAwaitsUnsealKeys = site.ErrAwaitsUnsealKeys
)

// The types of package [adoption]; see `go doc ./fsm/internal/feature/adoption NAME`.
type (
	AdoptToken        = adoption.AdoptToken
	Adoption          = adoption.Adoption
	AdoptionChange    = adoption.AdoptionChange
	AdoptionConfig    = adoption.AdoptionConfig
	AdoptionHold      = adoption.AdoptionHold
	AdoptionStatus    = adoption.AdoptionStatus
	Adoptions         = adoption.Adoptions
	ConfigureAdoption = adoption.ConfigureAdoption
	OwedRevocation    = adoption.OwedRevocation
	Recheck           = adoption.Recheck
	Survivors         = adoption.Survivors
	SweepVerdict      = adoption.SweepVerdict
	UpdateAdopted     = adoption.UpdateAdopted
)

// The constants of package [adoption]; see `go doc ./fsm/internal/feature/adoption NAME`.
const (
	AdoptionVersion       = adoption.AdoptionVersion
	AllChildren           = adoption.AllChildren
	KindAdoptToken        = adoption.KindAdoptToken
	KindConfigureAdoption = adoption.KindConfigureAdoption
	KindUpdateAdopted     = adoption.KindUpdateAdopted
	MaxAdoptionChanges    = adoption.MaxAdoptionChanges
	MaxAdoptionError      = adoption.MaxAdoptionError
	MaxAdoptions          = adoption.MaxAdoptions
	NoAdoptionAddress     = adoption.NoAdoptionAddress
	RowAdoption           = adoption.RowAdoption
	RowAdoptionRevocation = adoption.RowAdoptionRevocation
	RowAdoptionStatus     = adoption.RowAdoptionStatus
	RowOwedRevocation     = adoption.RowOwedRevocation
	SweepHold             = adoption.SweepHold
	SweepIgnore           = adoption.SweepIgnore
	SweepRevoke           = adoption.SweepRevoke
)

// The types of package [tokenusage]; see `go doc ./fsm/internal/feature/tokenusage NAME`.
type (
	RecordUsage  = tokenusage.RecordUsage
	TokenCounter = tokenusage.TokenCounter
	Usage        = tokenusage.Usage
	UsageRow     = tokenusage.UsageRow
)

// The constants of package [tokenusage]; see `go doc ./fsm/internal/feature/tokenusage NAME`.
const (
	KindRecordUsage = tokenusage.KindRecordUsage
	MaxUsageReports = tokenusage.MaxUsageReports
	RowUsage        = tokenusage.RowUsage
)

// The types of package [apikey]; see `go doc ./fsm/internal/feature/apikey NAME`.
type (
	ImportKeys  = apikey.ImportKeys
	ImportedKey = apikey.ImportedKey
	RotateToken = apikey.RotateToken
)

// The constants of package [apikey]; see `go doc ./fsm/internal/feature/apikey NAME`.
const (
	ImportVersion   = apikey.ImportVersion
	KindImportKeys  = apikey.KindImportKeys
	KindRotateToken = apikey.KindRotateToken
	MaxImportedKeys = apikey.MaxImportedKeys
	RowImportedKey  = apikey.RowImportedKey
)

// The types of package [kvstore]; see `go doc ./fsm/internal/feature/kvstore NAME`.
type (
	ChangeSecretVersions = kvstore.ChangeSecretVersions
	CheckAndSet          = kvstore.CheckAndSet
	ConfigureSecrets     = kvstore.ConfigureSecrets
	CopySecrets          = kvstore.CopySecrets
	CustomMetadata       = kvstore.CustomMetadata
	DeleteSecret         = kvstore.DeleteSecret
	DeleteSecrets        = kvstore.DeleteSecrets
	ImportSecret         = kvstore.ImportSecret
	ImportedVersion      = kvstore.ImportedVersion
	PutSecretMetadata    = kvstore.PutSecretMetadata
	RecoverSecrets       = kvstore.RecoverSecrets
	ReplaceUnusedMount   = kvstore.ReplaceUnusedMount
	ReturnSecrets        = kvstore.ReturnSecrets
	SecretPath           = kvstore.SecretPath
	SecretRow            = kvstore.SecretRow
	Secrets              = kvstore.Secrets
	SecretsConfigRow     = kvstore.SecretsConfigRow
	WriteSecret          = kvstore.WriteSecret
)

// The constants of package [kvstore]; see `go doc ./fsm/internal/feature/kvstore NAME`.
const (
	CopyWriterVersion        = kvstore.CopyWriterVersion
	KindChangeSecretVersions = kvstore.KindChangeSecretVersions
	KindConfigureSecrets     = kvstore.KindConfigureSecrets
	KindCopySecrets          = kvstore.KindCopySecrets
	KindDeleteSecret         = kvstore.KindDeleteSecret
	KindDeleteSecrets        = kvstore.KindDeleteSecrets
	KindImportSecret         = kvstore.KindImportSecret
	KindPutSecretMetadata    = kvstore.KindPutSecretMetadata
	KindRecoverSecrets       = kvstore.KindRecoverSecrets
	KindReplaceUnusedMount   = kvstore.KindReplaceUnusedMount
	KindWriteSecret          = kvstore.KindWriteSecret
	MaxChangedVersions       = kvstore.MaxChangedVersions
	RowSecret                = kvstore.RowSecret
	RowSecretsConfig         = kvstore.RowSecretsConfig
)

// The types of package [failedlogin]; see `go doc ./fsm/internal/feature/failedlogin NAME`.
type (
	Lockouts           = failedlogin.Lockouts
	RecordLoginFailure = failedlogin.RecordLoginFailure
	UnlockUser         = failedlogin.UnlockUser
)

// The constants of package [failedlogin]; see `go doc ./fsm/internal/feature/failedlogin NAME`.
const (
	KindRecordLoginFailure = failedlogin.KindRecordLoginFailure
	KindUnlockUser         = failedlogin.KindUnlockUser
	RowFailures            = failedlogin.RowFailures
)

// The types of package [hosting]; see `go doc ./fsm/internal/feature/hosting NAME`.
type (
	AmendAnswer        = hosting.AmendAnswer
	BeginPluginCall    = hosting.BeginPluginCall
	CallOutcome        = hosting.CallOutcome
	DescribePlugin     = hosting.DescribePlugin
	DismissIntents     = hosting.DismissIntents
	DrainPlugins       = hosting.DrainPlugins
	EndPluginCall      = hosting.EndPluginCall
	IntentName         = hosting.IntentName
	PluginCall         = hosting.PluginCall
	PluginIntent       = hosting.PluginIntent
	PluginOwner        = hosting.PluginOwner
	PluginPaths        = hosting.PluginPaths
	PluginUse          = hosting.PluginUse
	PluginUses         = hosting.Uses
	SetPluginOwner     = hosting.SetPluginOwner
	UnlistedIntents    = hosting.UnlistedIntents
	WritePluginStorage = hosting.WritePluginStorage
)

// The constants of package [hosting].
const (
	CallAnswered          = hosting.CallAnswered
	CallLost              = hosting.CallLost
	CallWithheld          = hosting.CallWithheld
	MaxPluginIntents      = hosting.MaxIntents
	PluginDrainVersion    = hosting.DrainVersion
	LongPluginCallVersion = hosting.LongCallVersion
	PluginUsesVersion     = hosting.UsesVersion
)

// The types of package [plugincatalog]; see `go doc ./fsm/internal/feature/plugincatalog NAME`.
type (
	DeregisterPlugin = plugincatalog.DeregisterPlugin
	PinPlugin        = plugincatalog.PinPlugin
	RegisterPlugin   = plugincatalog.RegisterPlugin
	ReloadPlugins    = plugincatalog.ReloadPlugins
)

// CatalogVersion is the cluster version from which plugins can be registered and mounted.
const CatalogVersion = plugincatalog.CatalogVersion

// The types of package [ratequota]; see `go doc ./fsm/internal/feature/ratequota NAME`.
type (
	ConfigureQuotas = ratequota.ConfigureQuotas
	DeleteRateQuota = ratequota.DeleteRateQuota
	PutRateQuota    = ratequota.PutRateQuota
	RateQuotas      = ratequota.RateQuotas
)

// The constants of package [ratequota]; see `go doc ./fsm/internal/feature/ratequota NAME`.
const (
	KindConfigureQuotas = ratequota.KindConfigureQuotas
	KindDeleteRateQuota = ratequota.KindDeleteRateQuota
	KindPutRateQuota    = ratequota.KindPutRateQuota
	RowQuotaConfig      = ratequota.RowQuotaConfig
	RowRateQuota        = ratequota.RowRateQuota
)

// The types of package [loginmfa]; see `go doc ./fsm/internal/feature/loginmfa NAME`.
type (
	AddMFASecret         = loginmfa.AddMFASecret
	DeleteMFAEnforcement = loginmfa.DeleteMFAEnforcement
	DeleteMFAMethod      = loginmfa.DeleteMFAMethod
	DestroyMFASecret     = loginmfa.DestroyMFASecret
	MFA                  = loginmfa.MFA
	MFAAttempt           = loginmfa.MFAAttempt
	MFARequest           = loginmfa.MFARequest
	PutMFAEnforcement    = loginmfa.PutMFAEnforcement
	PutMFAMethod         = loginmfa.PutMFAMethod
	UnlockMFASecret      = loginmfa.UnlockMFASecret
	VerifyMFA            = loginmfa.VerifyMFA
)

// The constants of package [loginmfa]; see `go doc ./fsm/internal/feature/loginmfa NAME`.
const (
	KindAddMFASecret         = loginmfa.KindAddMFASecret
	KindDeleteMFAEnforcement = loginmfa.KindDeleteMFAEnforcement
	KindDeleteMFAMethod      = loginmfa.KindDeleteMFAMethod
	KindDestroyMFASecret     = loginmfa.KindDestroyMFASecret
	KindPutMFAEnforcement    = loginmfa.KindPutMFAEnforcement
	KindPutMFAMethod         = loginmfa.KindPutMFAMethod
	KindUnlockMFASecret      = loginmfa.KindUnlockMFASecret
	KindVerifyMFA            = loginmfa.KindVerifyMFA
	MFAVersion               = loginmfa.MFAVersion
	RowMFAEnforcement        = loginmfa.RowMFAEnforcement
	RowMFAMethod             = loginmfa.RowMFAMethod
	RowMFARequest            = loginmfa.RowMFARequest
	RowMFASecret             = loginmfa.RowMFASecret
)

// The types of package [wrapping]; see `go doc ./fsm/internal/feature/wrapping NAME`.
type (
	CubbyholeRow    = wrapping.CubbyholeRow
	CubbyholeStore  = wrapping.CubbyholeStore
	DeleteCubbyhole = wrapping.DeleteCubbyhole
	Unwrap          = wrapping.Unwrap
	Wrap            = wrapping.Wrap
	WrapHolder      = wrapping.WrapHolder
	WriteCubbyhole  = wrapping.WriteCubbyhole
)

// The constants of package [wrapping]; see `go doc ./fsm/internal/feature/wrapping NAME`.
const (
	KindDeleteCubbyhole = wrapping.KindDeleteCubbyhole
	KindUnwrap          = wrapping.KindUnwrap
	KindWrap            = wrapping.KindWrap
	KindWriteCubbyhole  = wrapping.KindWriteCubbyhole
	MaxCubbyholeBytes   = wrapping.MaxCubbyholeBytes
	MaxCubbyholes       = wrapping.MaxCubbyholes
	MaxOwnCubbyholes    = wrapping.MaxOwnCubbyholes
	MaxWrapTTL          = wrapping.MaxWrapTTL
	NotWrapping         = wrapping.NotWrapping
	RowCubbyhole        = wrapping.RowCubbyhole
	WrappedResponseKey  = wrapping.WrappedResponseKey
)

// The types of package [leases]; see `go doc ./fsm/internal/feature/leases NAME`.
type (
	AbandonLease           = leases.AbandonLease
	AmendLease             = leases.AmendLease
	BeginLease             = leases.BeginLease
	Certificate            = leases.Certificate
	CertificateDescription = leases.CertificateDescription
	CertificateRevocation  = leases.CertificateRevocation
	CertificateView        = leases.CertificateView
	Certificates           = leases.Certificates
	ChangeCertificates     = leases.ChangeCertificates
	CommitLease            = leases.CommitLease
	DeleteLeaseQuota       = leases.DeleteLeaseQuota
	RecordQuotaRefusals    = leases.RecordQuotaRefusals
	EndLeases              = leases.EndLeases
	FailRevocation         = leases.FailRevocation
	FinishRevocation       = leases.FinishRevocation
	IssueLease             = leases.IssueLease
	LeaseDraft             = leases.LeaseDraft
	LeaseQuotaStatus       = leases.LeaseQuotaStatus
	LeaseQuotas            = leases.LeaseQuotas
	LeaseRevocation        = leases.LeaseRevocation
	FrozenRevocationQueue  = leases.FrozenQueue
	Leases                 = leases.Leases
	NewCertificate         = leases.NewCertificate
	PutLeaseQuota          = leases.PutLeaseQuota
	QuotaExcess            = leases.QuotaExcess
	RenewLease             = leases.RenewLease
	RetryRevocation        = leases.RetryRevocation
	RevocationList         = leases.RevocationList
	RevokeLease            = leases.RevokeLease
)

// The constants of package [leases]; see `go doc ./fsm/internal/feature/leases NAME`.
const (
	CertificateVersion       = leases.CertificateVersion
	EndedIssuerPrefix        = leases.EndedIssuerPrefix
	EventCertificateIssued   = leases.EventCertificateIssued
	EventCertificateRevoked  = leases.EventCertificateRevoked
	EventQuotaExceeded       = leases.EventQuotaExceeded
	KindAbandonLease         = leases.KindAbandonLease
	KindAmendLease           = leases.KindAmendLease
	KindBeginLease           = leases.KindBeginLease
	KindChangeCertificates   = leases.KindChangeCertificates
	KindCommitLease          = leases.KindCommitLease
	KindDeleteLeaseQuota     = leases.KindDeleteLeaseQuota
	KindEndLeases            = leases.KindEndLeases
	KindFailRevocation       = leases.KindFailRevocation
	KindFinishRevocation     = leases.KindFinishRevocation
	KindIssueLease           = leases.KindIssueLease
	KindPutLeaseQuota        = leases.KindPutLeaseQuota
	KindRenewLease           = leases.KindRenewLease
	KindRetryRevocation      = leases.KindRetryRevocation
	KindRevokeLease          = leases.KindRevokeLease
	MaxEnded                 = leases.MaxEnded
	MaxNotAfter              = leases.MaxNotAfter
	MaxRevocations           = leases.MaxRevocations
	RowCertificate           = leases.RowCertificate
	RowCertificateHolder     = leases.RowCertificateHolder
	RowCertificates          = leases.RowCertificates
	RowLease                 = leases.RowLease
	RowLeasePrefixRevocation = leases.RowLeasePrefixRevocation
	RowLeaseQuota            = leases.RowLeaseQuota
	RowLeaseQuotaRecount     = leases.RowLeaseQuotaRecount
	RowLeases                = leases.RowLeases
	RowRemovedOwner          = leases.RowRemovedOwner
	RowRevocationList        = leases.RowRevocationList
)

// The types of package [search]; see `go doc ./fsm/internal/feature/search NAME`.
type (
	CertificatePage   = search.CertificatePage
	CertificateQuery  = search.CertificateQuery
	HeldLease         = search.HeldLease
	Holdings          = search.Holdings
	ListedCertificate = search.ListedCertificate
	Outline           = search.Outline
	RevocationTargets = search.RevocationTargets
	RevokeByFilter    = search.RevokeByFilter
	Search            = search.Search
	TokenPage         = search.TokenPage
)

// The constants of package [search]; see `go doc ./fsm/internal/feature/search NAME`.
const (
	KindRevokeByFilter = search.KindRevokeByFilter
	MaxBranches        = search.MaxBranches
)

// The types of package [notice]; see `go doc ./fsm/internal/feature/notice NAME`.
type (
	DeleteNotice       = notice.DeleteNotice
	Expiry             = notice.Expiry
	Notice             = notice.Notice
	NoticeCertificates = notice.NoticeCertificates
	NoticeState        = notice.NoticeState
	Notices            = notice.Notices
	PutNotice          = notice.PutNotice
	RecordNotices      = notice.RecordNotices
	SentExpiryRow      = notice.SentExpiryRow
)

// The constants of package [notice]; see `go doc ./fsm/internal/feature/notice NAME`.
const (
	KindDeleteNotice     = notice.KindDeleteNotice
	KindPutNotice        = notice.KindPutNotice
	KindRecordNotices    = notice.KindRecordNotices
	MaxNoticeError       = notice.MaxNoticeError
	MaxSentExpiries      = notice.MaxSentExpiries
	NoticeOfBudgets      = notice.NoticeOfBudgets
	NoticeOfCertificates = notice.NoticeOfCertificates
	NoticeOfCustomers    = notice.NoticeOfCustomers
	NoticeOfIssuers      = notice.NoticeOfIssuers
	NoticeOfRequests     = notice.NoticeOfRequests
	RowNotice            = notice.RowNotice
	RowSentExpiry        = notice.RowSentExpiry
)

// The types of package [entity]; see `go doc ./fsm/internal/feature/entity NAME`.
type (
	ClaimEntity       = entity.ClaimEntity
	DeleteEntities    = entity.DeleteEntities
	DeleteEntityAlias = entity.DeleteEntityAlias
	DeleteGroup       = entity.DeleteGroup
	DeleteGroupAlias  = entity.DeleteGroupAlias
	EntityLogin       = entity.EntityLogin
	EntityRenewal     = entity.EntityRenewal
	ImportLogin       = entity.ImportLogin
	MergeEntities     = entity.MergeEntities
	Offboard          = entity.Offboard
	PruneEntities     = entity.PruneEntities
	PutEntity         = entity.PutEntity
	PutEntityAlias    = entity.PutEntityAlias
	PutGroup          = entity.PutGroup
	PutGroupAlias     = entity.PutGroupAlias
)

// The constants of package [entity]; see `go doc ./fsm/internal/feature/entity NAME`.
const (
	KindClaimEntity       = entity.KindClaimEntity
	KindDeleteEntities    = entity.KindDeleteEntities
	KindDeleteEntityAlias = entity.KindDeleteEntityAlias
	KindDeleteGroup       = entity.KindDeleteGroup
	KindDeleteGroupAlias  = entity.KindDeleteGroupAlias
	KindEntityLogin       = entity.KindEntityLogin
	KindEntityRenewal     = entity.KindEntityRenewal
	KindImportLogin       = entity.KindImportLogin
	KindMergeEntities     = entity.KindMergeEntities
	KindOffboard          = entity.KindOffboard
	KindPruneEntities     = entity.KindPruneEntities
	KindPutEntity         = entity.KindPutEntity
	KindPutEntityAlias    = entity.KindPutEntityAlias
	GroupCASVersion       = entity.GroupCASVersion
	KindPutGroup          = entity.KindPutGroup
	KindPutGroupAlias     = entity.KindPutGroupAlias
	MinUnusedTime         = entity.MinUnusedTime
)

// The types of package [customer]; see `go doc ./fsm/internal/feature/customer NAME`.
type (
	DeleteCustomer = customer.DeleteCustomer
	DeletePlan     = customer.DeletePlan
	JoinCustomer   = customer.JoinCustomer
	PutCustomer    = customer.PutCustomer
	PutPlan        = customer.PutPlan
)

// The constants of package [customer]; see `go doc ./fsm/internal/feature/customer NAME`.
const (
	KindDeleteCustomer = customer.KindDeleteCustomer
	KindDeletePlan     = customer.KindDeletePlan
	KindJoinCustomer   = customer.KindJoinCustomer
	KindPutCustomer    = customer.KindPutCustomer
	KindPutPlan        = customer.KindPutPlan
)

// The types of package [holder]; see `go doc ./fsm/internal/feature/holder NAME`.
type (
	DeleteHolderLocks = holder.DeleteHolderLocks
	LockOwn           = holder.LockOwn
	OwnSelection      = holder.OwnSelection
	RevokeOwn         = holder.RevokeOwn
	UnlockOwn         = holder.UnlockOwn
)

// The constants of package [holder]; see `go doc ./fsm/internal/feature/holder NAME`.
const (
	KindDeleteHolderLocks = holder.KindDeleteHolderLocks
	KindLockOwn           = holder.KindLockOwn
	KindRevokeOwn         = holder.KindRevokeOwn
	KindUnlockOwn         = holder.KindUnlockOwn
)

// The types of package [recovery]; see `go doc ./fsm/internal/feature/recovery NAME`.
type (
	MountPlan     = recovery.MountPlan
	ReturnEntries = recovery.ReturnEntries
	ReturnGroups  = recovery.ReturnGroups
	ReturnMount   = recovery.ReturnMount
	StageContent  = recovery.StageContent
	RecoverMount  = recovery.RecoverMount
	RecoverPolicy = recovery.RecoverPolicy
)

// The constants of package [recovery]; see `go doc ./fsm/internal/feature/recovery NAME`.
const (
	KindRecoverMount      = recovery.KindRecoverMount
	KindRecoverPolicy     = recovery.KindRecoverPolicy
	MaxRecoveredBytes     = recovery.MaxRecoveredBytes
	RowsPerRecoveredWrite = recovery.RowsPerRecoveredWrite
)

// ReportBindingRefusal is the command of package binding.
type ReportBindingRefusal = binding.ReportBindingRefusal

// EventBindingRefused reports the use of a bound token without its key.
const EventBindingRefused = binding.EventBindingRefused

// The types of package [ticket]; see `go doc ./fsm/internal/feature/ticket NAME`.
type (
	AccessRequest = ticket.AccessRequest
	Approval      = ticket.Approval
	ApproveAccess = ticket.ApproveAccess
	CollectAccess = ticket.CollectAccess
	DeleteOffer   = ticket.DeleteOffer
	DenyAccess    = ticket.DenyAccess
	IssueTicket   = ticket.IssueTicket
	Offer         = ticket.Offer
	Party         = ticket.Party
	PutOffer      = ticket.PutOffer
	RedeemTicket  = ticket.RedeemTicket
	RequestAccess = ticket.RequestAccess
)

// The constants of package [ticket]; see `go doc ./fsm/internal/feature/ticket NAME`.
const (
	EventAccessApproved  = ticket.EventAccessApproved
	EventAccessCollected = ticket.EventAccessCollected
	EventAccessDenied    = ticket.EventAccessDenied
	EventAccessRequested = ticket.EventAccessRequested
	KindApproveAccess    = ticket.KindApproveAccess
	KindCollectAccess    = ticket.KindCollectAccess
	KindDeleteOffer      = ticket.KindDeleteOffer
	KindDenyAccess       = ticket.KindDenyAccess
	KindIssueTicket      = ticket.KindIssueTicket
	KindPutOffer         = ticket.KindPutOffer
	KindRedeemTicket     = ticket.KindRedeemTicket
	KindRequestAccess    = ticket.KindRequestAccess
	MaxApprovals         = ticket.MaxApprovals
	MaxReason            = ticket.MaxReason
	MaxRequests          = ticket.MaxRequests
	RequestLifetime      = ticket.RequestLifetime
	TicketVersion        = ticket.TicketVersion
)

// RequestPath starts the source path of a collected token.
const RequestPath = token.RequestPath
