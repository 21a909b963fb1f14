package refusal

// Reason identifies a refusal. The numbers are on the wire and in snapshots: never renumber or reuse
// one. The number, order and meaning of a reason's arguments never change either.
type Reason uint16

// Tokens.
const (
	PermissionDenied       Reason = 100
	LimitedParent          Reason = 101
	LoginTokenWithoutLogin Reason = 102
	DuplicateTokenID       Reason = 103
	TokenNotCreated        Reason = 104
	DuplicateHash          Reason = 105
	DuplicateAccessor      Reason = 106
	DeadParent             Reason = 107
	TokenWithoutNames      Reason = 108
	TooManyTokens          Reason = 109
	TokenWithoutHash       Reason = 110
	AccessorLength         Reason = 111
	UnknownTokenType       Reason = 112
	TokenWithoutPath       Reason = 113
	NegativeDuration       Reason = 114
	TokenWithoutTTL        Reason = 115
	UnsortedPolicies       Reason = 116
	TokenTooLarge          Reason = 117
	LargeTokensFull        Reason = 118
	ParentWithoutCaller    Reason = 119
	RootNeedsRootParent    Reason = 120
	ParentIsNotCaller      Reason = 121
	ExpiringRootParent     Reason = 122
	PoliciesExceedParent   Reason = 123
	InvalidSettlement      Reason = 124
	InheritanceUnsupported Reason = 125
	InvalidUses            Reason = 126
	ReceiptUnsupported     Reason = 127
	TokenNotFound          Reason = 128
	OrphanTargetNotFound   Reason = 129
	EmptyPrefix            Reason = 130
	BatchLoginWithEffect   Reason = 131
	BatchWithoutCaller     Reason = 132
)

// Filters, locks and notices.
const (
	FilterUnsupported        Reason = 200
	FilterDialectUnsupported Reason = 201
	EmptyOrInvalidFilter     Reason = 202
	InvalidFilter            Reason = 203
	FilterTooExpensive       Reason = 204
	UnexpectedMatches        Reason = 205
	LockUnsupported          Reason = 206
	LockDialectUnsupported   Reason = 207
	InvalidLock              Reason = 208
	LockExpired              Reason = 209
	LockNotFound             Reason = 210
	TooManyLocks             Reason = 211
	TooManyLockSearches      Reason = 212
	OrphansEscapeLock        Reason = 213
	NoticeUnsupported        Reason = 214
	NoticeDialectUnsupported Reason = 215
	NoticeName               Reason = 216
	NoticeLeadTime           Reason = 217
	NoticeReceiverTooLarge   Reason = 218
	TooManyNotices           Reason = 219
	NoticeNotFound           Reason = 220
	NoticeRecordTooLarge     Reason = 221
)

// Policies, roles and settings.
const (
	PolicyWithoutName         Reason = 300
	PolicyNotWritable         Reason = 301
	PolicyNotDeletable        Reason = 302
	DefaultPolicyNotDeletable Reason = 303
	RoleWithoutName           Reason = 304
	SettingUnsupported        Reason = 305
	SettingKeyLength          Reason = 306
	SettingTooLarge           Reason = 307
	SettingsFull              Reason = 308
	PolicyOptionsUnsupported  Reason = 309
	DefaultPolicyExpires      Reason = 310
	PolicyExpired             Reason = 311
	PolicyNeedsCAS            Reason = 312
	PolicyExists              Reason = 313
	PolicyVersionDiffers      Reason = 314
)

// Mounts, their storage and logins.
const (
	IncompleteMount          Reason = 400
	InvalidMount             Reason = 401
	DuplicateMountID         Reason = 402
	DuplicateDisabledMountID Reason = 403
	TooManyMounts            Reason = 404
	MountPathTooLong         Reason = 405
	InvalidMountPath         Reason = 406
	ReservedMountPath        Reason = 407
	MountPathInUse           Reason = 408
	MountNotFound            Reason = 409
	MountIdentityChanged     Reason = 410
	TokenMountNotRemovable   Reason = 411
	RemountSourceNotFound    Reason = 412
	MountNotMovable          Reason = 413
	RemountAcrossAuth        Reason = 414
	MountPathTaken           Reason = 415
	StorageKeyLength         Reason = 416
	StorageKeyEmptySegment   Reason = 417
	StorageValueTooLarge     Reason = 418
	StorageFull              Reason = 419
	SeveralEffects           Reason = 420
	TooManyTransactionItems  Reason = 421
	TransactionTooLarge      Reason = 422
	UnknownWriteKind         Reason = 423
	PrepareWithEffect        Reason = 424
	LoginTokenWithParent     Reason = 425
	LoginTokenOfOtherMount   Reason = 426
	LoginTokenPath           Reason = 427
	UserNameLength           Reason = 428
)

// Leases.
const (
	LeaseOfLastUse       Reason = 500
	LeaseWithoutCaller   Reason = 501
	LeaseNotFound        Reason = 502
	NotRenewable         Reason = 503
	PastMaxTTL           Reason = 504
	RevocationNotFound   Reason = 505
	TooManyEndedOwners   Reason = 506
	LeaseOutsideMount    Reason = 507
	InvalidLeaseTTL      Reason = 508
	DuplicateLeaseID     Reason = 509
	LeasesFull           Reason = 510
	TooManyLeasesOfToken Reason = 511
	IntentNotFound       Reason = 512
	InvalidLease         Reason = 513
)

// Cubbyholes and wrapped responses.
const (
	CubbyholeWithoutCaller  Reason = 600
	CubbyholeTooManyEntries Reason = 601
	CubbyholeTooLarge       Reason = 602
	CubbyholesFull          Reason = 603
	CubbyholeOverShare      Reason = 604
	WrappedOverShare        Reason = 605
	InvalidWrapTTL          Reason = 606
	NotWrapping             Reason = 607
)

// Sessions and idempotency keys.
const (
	ZeroSession        Reason = 700
	TooManySessions    Reason = 701
	SessionNotOpen     Reason = 702
	SequenceAnswered   Reason = 703
	SessionWindowFull  Reason = 704
	KeyWithoutCaller   Reason = 705
	KeyReused          Reason = 706
	TooManyKeysOfToken Reason = 707
	KeysOverShare      Reason = 708
	KeysFull           Reason = 709
)

// Audit devices.
const (
	InvalidAuditDevice  Reason = 800
	AuditPathInUse      Reason = 801
	TooManyAuditDevices Reason = 802
	InvalidAuditHeader  Reason = 803
	TooManyAuditHeaders Reason = 804
)

// The cluster.
const (
	AlreadyInitialized          Reason = 900
	ClusterWithoutID            Reason = 901
	ClusterWithoutDefaultPolicy Reason = 902
	InvalidFirstToken           Reason = 903
	FirstTokenNotCreated        Reason = 904
	MemberWithoutID             Reason = 905
	IncompleteAdmission         Reason = 906
	SuffrageUnsupported         Reason = 1060
	InvalidSuffrage             Reason = 1061
	AutopilotThreshold          Reason = 907
	AutopilotStabilizationTime  Reason = 908
	AutopilotMinQuorum          Reason = 909
	JoinTokenWithoutHash        Reason = 910
	InvalidJoinTTL              Reason = 911
	DuplicateJoinToken          Reason = 912
	TooManyJoinTokens           Reason = 913
	JoinWithoutNodeKey          Reason = 914
	UnknownJoinToken            Reason = 915
	JoinTokenUsed               Reason = 916
	TrustOutOfOrder             Reason = 917
	InvalidTrust                Reason = 918
	KeyringBeforeInit           Reason = 919
	KeyringFull                 Reason = 920
	InvalidDataKey              Reason = 921
	SealKeyUnsupported          Reason = 1050
	InvalidSealKey              Reason = 1051
	UnsealKeysUnsupported       Reason = 1240
	InvalidUnsealKeys           Reason = 1241
	RotationInterval            Reason = 922
	RotationOperations          Reason = 923
	InvalidCheckpoint           Reason = 924
	ScheduleName                Reason = 925
	ScheduleInterval            Reason = 926
	ScheduleRetain              Reason = 927
	SchedulePathPrefix          Reason = 928
	ScheduleFilePrefix          Reason = 929
	TooManySchedules            Reason = 930
	ScheduleNotFound            Reason = 931
	S3Unsupported               Reason = 1230
	InvalidS3Target             Reason = 1231
	UndoUnsupported             Reason = 1800
	ArchiveUnsupported          Reason = 1232
	InvalidArchive              Reason = 1233
	ArchiveInterval             Reason = 1234
	ArchiveStopAfter            Reason = 1235
	NotPrimary                  Reason = 1236
	BudgetUnsupported           Reason = 932
	InvalidBudget               Reason = 933
	BudgetFull                  Reason = 934
	BudgetFullForKey            Reason = 935
	AutomaticBudgetRemedy       Reason = 936
	ConfiguredBudgetRemedy      Reason = 937
)

// KV secrets.
const (
	SecretsUnsupported     Reason = 1000
	SecretNameLength       Reason = 1001
	InvalidSecretName      Reason = 1002
	CASMismatch            Reason = 1003
	CASRequired            Reason = 1004
	UnboundSecret          Reason = 1005
	TooManyVersions        Reason = 1006
	MetadataCASRequired    Reason = 1007
	MetadataCASOfNewSecret Reason = 1008
	MetadataCASMismatch    Reason = 1009
	MixedSelections        Reason = 1010
	OverlappingSelections  Reason = 1011
	SecretExists           Reason = 1012
)

// Entities and groups.
const (
	IdentityUnsupported      Reason = 1100
	IdentityName             Reason = 1101
	IdentityWithRoot         Reason = 1102
	TooManyIdentityPolicies  Reason = 1103
	IdentityMetadata         Reason = 1104
	IdentityIDInUse          Reason = 1105
	EntityNotFound           Reason = 1106
	EntityNameInUse          Reason = 1107
	EntityTooLarge           Reason = 1108
	TooManyEntityDeletions   Reason = 1109
	MergeSources             Reason = 1110
	MergeTargetNotFound      Reason = 1111
	MergeSourceNotFound      Reason = 1112
	MergeIntoItself          Reason = 1113
	MergeAliasClash          Reason = 1114
	AliasNotFound            Reason = 1115
	AliasNameInUse           Reason = 1116
	SecondAliasForMount      Reason = 1117
	UnknownMountAccessor     Reason = 1118
	GroupNotFound            Reason = 1119
	GroupNameInUse           Reason = 1120
	GroupTypeChanged         Reason = 1121
	TooManyGroups            Reason = 1122
	TooManyGroupMembers      Reason = 1123
	TooManyParentGroups      Reason = 1124
	MembersOfExternalGroup   Reason = 1125
	SubgroupsOfExternalGroup Reason = 1126
	MemberEntityNotFound     Reason = 1127
	MemberGroupNotFound      Reason = 1128
	GroupCycle               Reason = 1129
	GroupAliasNameInUse      Reason = 1130
	AliasOfInternalGroup     Reason = 1131
	InvalidClaim             Reason = 1132
	ClaimOfOtherLogin        Reason = 1133
	TooManyTokenEntities     Reason = 1134

	TooManyLockGroups Reason = 1170
)

// The adoption of tokens.
const (
	AdoptionUnsupported  Reason = 1260
	AdoptionTooLarge     Reason = 1261
	AdoptionEnded        Reason = 1262
	NotAdoptable         Reason = 1263
	AdoptionBarred       Reason = 1264
	TooManyAdoptions     Reason = 1265
	AdoptedEntityMissing Reason = 1266
	AdoptionGainsPolicy  Reason = 1267

	SecretImportUnsupported Reason = 1630
	SecretImportGap         Reason = 1631
)

// Quotas.
const (
	QuotaUnsupported   Reason = 1350
	InvalidQuota       Reason = 1351
	QuotaScopeTaken    Reason = 1352
	TooManyQuotas      Reason = 1353
	InvalidExemptPaths Reason = 1354

	LeaseQuotaExceeded       Reason = 1375
	EntityLeaseQuotaExceeded Reason = 1376
)

// Limits that tokens pass down.
const (
	DelegationUnsupported Reason = 1300
	InvalidLimits         Reason = 1301
	NoGenerationLeft      Reason = 1302
	TooManyInlineRules    Reason = 1303
	TooManyCeilings       Reason = 1304
	InvalidCeilingStep    Reason = 1305
	UnknownSwitch         Reason = 1306
	SwitchUnsupported     Reason = 1307
)

// A holder's own tokens.
const (
	OwnTreeUnsupported  Reason = 1450
	TooManyOwnTargets   Reason = 1451
	TooManyHolderLocks  Reason = 1452
	LockedTreesTooLarge Reason = 1453
	TooManyLocksOfToken Reason = 1454
	NoOwnLock           Reason = 1455
	NoHolderLock        Reason = 1456
)

// Token budgets.
const (
	BudgetsUnsupported  Reason = 1325
	InvalidTokenBudget  Reason = 1326
	BudgetsTooDeep      Reason = 1327
	BudgetTokensFull    Reason = 1328
	BudgetSpent         Reason = 1329
	BudgetSpentUntil    Reason = 1330
	CostExceedsBudget   Reason = 1331
	BudgetNotFound      Reason = 1332
	OwnBudget           Reason = 1333
	CallerWithoutBudget Reason = 1334
)

// Plans and customers.
const (
	CustomersUnsupported Reason = 1335
	InvalidPlan          Reason = 1336
	TooManyPlans         Reason = 1337
	PlanNotFound         Reason = 1338
	PlanInUse            Reason = 1339
	InvalidCustomer      Reason = 1340
	SimilarCustomer      Reason = 1341
	UnknownCustomer      Reason = 1342
	KeyLeavesBudget      Reason = 1343
	CustomerKeysFull     Reason = 1344
	CustomerHasKeys      Reason = 1345
	CustomerHasUsage     Reason = 1346
	CallerIsCustomer     Reason = 1347
	BudgetOfCustomer     Reason = 1348

	InvalidBudgetHistory Reason = 1349
	CustomerNeedsPlan    Reason = 1740
	TooManyJoiningKeys   Reason = 1741
	JoiningTreeTooLarge  Reason = 1742
	KeyOfAnotherCustomer Reason = 1743
	TokenIsNoKey         Reason = 1744
	JoiningBudgetShared  Reason = 1745
)

// API keys.
const (
	KeysUnsupported       Reason = 1400
	InvalidKeyPrefix      Reason = 1401
	WrappingTokenRotated  Reason = 1402
	RotationWithLastUse   Reason = 1403
	ReissueWithoutOverlap Reason = 1404
	OverlapRunning        Reason = 1405
)

// The usage and the import of keys.
const (
	UsageUnsupported    Reason = 1425
	TooManyUsageReports Reason = 1426
	ImportUnsupported   Reason = 1427
	InvalidImport       Reason = 1428
)

// The creators of tokens.
const (
	CreatorUnsupported    Reason = 1550
	CreatorNotActive      Reason = 1551
	LeaseQuotaReserved    Reason = 1552
	WrappingShareExceeded Reason = 1553
	LeaseQuotaRecounting  Reason = 1554
)

// The recovery of single objects from an archive.
const (
	RecoveryUnsupported  Reason = 1950
	InvalidRecovery      Reason = 1951
	MountStillEnding     Reason = 1952
	DrillsWithoutArchive Reason = 1953
	TooManyStages        Reason = 1820
	OwnerNotReturned     Reason = 1821
	StageExceedsBudget   Reason = 1822
)

// The proofs of logins.
const ProofUnsupported Reason = 1530

// Multi-factor authentication.
const (
	MFAUnsupported              Reason = 1200
	MFAChoice                   Reason = 1201
	MFARange                    Reason = 1202
	MFAName                     Reason = 1203
	MFAIssuer                   Reason = 1204
	MFAEnforcementWithoutMethod Reason = 1205
	MFAEnforcementWithoutTarget Reason = 1206
	MFAEnforcementList          Reason = 1207
	MFAInvalidSecret            Reason = 1208
	TooManyMFAMethods           Reason = 1209
	TooManyMFAEnforcements      Reason = 1210
	MFAMethodInUse              Reason = 1211
	MFAMethodNotFound           Reason = 1212
	MFAInvalidAttempts          Reason = 1213
	MFARequestEnded             Reason = 1214
	MFAWrongPasscode            Reason = 1215
	MFAUsedPasscode             Reason = 1216
	MFALockedOut                Reason = 1217
	MFAMergeConflict            Reason = 1218
)

// The reasons of origins and incidents.
const (
	OriginsUnsupported    Reason = 1900
	InvalidIncidentName   Reason = 1901
	InvalidIncidentReason Reason = 1902
	InvalidIncidentSource Reason = 1903
	TooManyIncidents      Reason = 1904
	IncidentNotFound      Reason = 1905
	IncidentEnded         Reason = 1906
	IncidentCoversCaller  Reason = 1907
	SourceContained       Reason = 1908
	InvalidEndingStep     Reason = 1909
)

// The reasons of certificates.
const (
	CertificatesUnsupported   Reason = 1700
	InvalidCertificate        Reason = 1701
	TooManyCertificateChanges Reason = 1702
	DuplicateSerial           Reason = 1703
	TiedToBatchToken          Reason = 1704
	TiedToLastUse             Reason = 1705
	CertificateShareExceeded  Reason = 1706
	InvalidNoticeSubject      Reason = 1707
	CertificatesFull          Reason = 1720
)

// EraUnsupported is the reason for a change of the calendar before its cluster version.
const EraUnsupported Reason = 2080

// ScheduleFoldersUnsupported is the reason for a record of a schedule's folders before its cluster version.
const ScheduleFoldersUnsupported Reason = 2085

// The reasons of the mounts of plugins.
const (
	PluginFenced       Reason = 2091
	PluginMountGone    Reason = 2092
	TooManyPluginPaths Reason = 2093
	InvalidPluginCall  Reason = 2094
	TooManyIntents     Reason = 2095
)

// The reasons of the plugin catalog.
const (
	PluginsUnsupported   Reason = 2072
	InvalidPluginName    Reason = 2073
	InvalidPluginCommand Reason = 2074
	TooManyPlugins       Reason = 2075
	PluginPinned         Reason = 2076
	PinnedPluginNotFound Reason = 2077
)

// GroupCASUnsupported is the reason for a conditional write of a group before its cluster version.
const (
	GroupCASUnsupported Reason = 2020
)

// The reasons of bindings, audiences and actors.
const (
	ConstraintsUnsupported Reason = 1970
	InvalidConstraints     Reason = 1971
	BindingDiffers         Reason = 1972
	AudienceExceedsCreator Reason = 1973
	ActorsDiffer           Reason = 1974
	InvalidScope           Reason = 2000
	ScopeExceedsCreator    Reason = 2001
)

// The undo of the deletion of a namespace.
const (
	NamespaceReturning   Reason = 2170
	NamespaceStillEnding Reason = 2171
)

// The reasons of namespaces.
const (
	NamespacesUnsupported     Reason = 2125
	InvalidNamespaceName      Reason = 2126
	IncompleteNamespace       Reason = 2127
	TooManyNamespaces         Reason = 2128
	NamespaceMetadataTooLarge Reason = 2129
	NamespaceNotFound         Reason = 2130
	NamespaceLocked           Reason = 2131
	NamespaceNotLocked        Reason = 2132
	WrongUnlockKey            Reason = 2133
	NamespaceHasChildren      Reason = 2134
	PathOfNamespace           Reason = 2135
	RootPolicyInNamespace     Reason = 2136
	CreationBelowNeedsSudo    Reason = 2137
	CreationBelowWithLimits   Reason = 2138
	IdentityOfOtherNamespace  Reason = 2139

	NamespaceMemoryFull     Reason = 2140
	NamespaceMountsFull     Reason = 2141
	NamespaceTokensFull     Reason = 2142
	LimitsOfNoChild         Reason = 2143
	InvalidNamespaceLimits  Reason = 2144
	LockedFromAbove         Reason = 2145
	TooManyMFAMethodsOfTeam Reason = 2146
	TooManyGroupLinks       Reason = 2147
	PoliciesTooLarge        Reason = 2148
	TooManyIntentsOfTeam    Reason = 2149

	AllowanceTooLarge Reason = 2150
)

// The reasons of tickets, offers and access requests.
const (
	TicketsUnsupported      Reason = 2200
	InvalidTicket           Reason = 2201
	TicketNotFound          Reason = 2202
	TicketRotated           Reason = 2203
	NotOwnLogin             Reason = 2204
	LoginOfOtherNamespace   Reason = 2205
	LoginWithLimitedUses    Reason = 2206
	OfferName               Reason = 2208
	OfferPolicies           Reason = 2209
	OfferDuration           Reason = 2210
	OfferApprovals          Reason = 2211
	OfferByCollectedToken   Reason = 2212
	OfferNotFound           Reason = 2213
	InvalidReason           Reason = 2214
	RequestDuration         Reason = 2215
	TooManyRequests         Reason = 2216
	RequestNotFound         Reason = 2217
	SelfApproval            Reason = 2218
	AlreadyApproved         Reason = 2219
	TooManyApprovals        Reason = 2220
	CollectorIsNotRequester Reason = 2221
	RequestSuspended        Reason = 2222
	NotApproved             Reason = 2223
	LoginWithoutAccount     Reason = 2224
	OfferDescription        Reason = 2225
	ConsentShareExceeded    Reason = 2240
)

// The reasons of retained mounts.
const (
	RetentionUnsupported Reason = 2340
	NothingRetained      Reason = 2341
	RetainedPathTaken    Reason = 2342
	RetainedHomeMissing  Reason = 2343
	RetainedHomeIsBack   Reason = 2344
)

// The reasons of changes that would take a token out of a lock.
const (
	JoinEscapesLock     Reason = 2300
	RenamingEscapesLock Reason = 2301
)

// The reasons of takeovers.
const TakeoverUnsupported Reason = 2310
