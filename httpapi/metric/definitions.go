package metric

import "slices"

// ID names a metric of Grove. A metric can be reported only by its ID, so each has a definition,
// from which docs/reference/metrics.md is generated.
type ID int

// The metrics.
const (
	RequestDuration ID = iota
	Tokens
	TokensByPolicy
	TokensByPath
	TokensByRole
	TokensLocked
	TokensUnused
	TokensExpiring
	Leases
	Revocations
	TokenBudgets
	TokenBudgetSpent
	TokenBudgetRefusals
	AccessRequests
	Customers
	CustomerRateRefusals
	Secrets
	SecretVersions
	SecretWaits
	TransitKeys
	TransitKeyVersions
	Certificates
	TiedCertificates
	RevokedCertificates
	Entities
	Groups
	KeyRotations
	MistypedKeys
	LeakReports
	AdoptionAttempts
	AdoptionCheckAge
	Restores
	HolderLocks
	HolderRevocations
	BlockingScans
	MFASecrets
	MFALockouts
	MFALogins
	GateRefusals
	LocalAnswers
	RateQuotaRefusals
	RateQuotaOverflows
	LeaseQuotaCounter
	LeaseQuotaMax
	LeaseQuotaRefusals
	UsageTokens
	UsageLost
	IncidentsOpen
	IncidentsEnding
	Namespaces
	NamespacesNearLimit
	NamespaceRefusals
	PluginIntents
	PluginProcesses
	PluginStarts
	PluginCalls
	PluginFailures
	ImportedKeys
	RaftLeader
	RaftTerm
	RaftCommitIndex
	RaftAppliedIndex
	RaftLastContact
	StateAge
	Healthy
	UnhealthyCause
	DiagnoseSeverity
	DiskSync
	DiskFull
	ClockSkew
	PeerRoundTrip
	AuditFailures
	BuildInfo
	ArchiveRole
	ArchiveLag
	ArchiveLagEntries
	ArchiveFailing
	ArchiveGap
	StandbyCopyLag
	ClusterVersion
	MaxClusterVersion
	BackupAge
	Sealed
	SealProtected
	SealPending
	SealFailing
	SnapshotsNeedSealKey
	UnsealKeys
	WrongUnsealKeys
	AdmittedNodes
	ScheduleAge
	ScheduleFailures
	ScheduleFolderMissing
	DrillAge
	DrillRestore
	DrillFailures
	CertificateExpiry
	ClusterInfo
	RunningRequests
	UnauditedRequests
	RaftPeers
	AutopilotHealthy
	AutopilotNodeHealthy
	FailureTolerance
	TokensByMethod
	TokensWithoutExpiry
	TokensCreated
	MemoryBudget
	MemoryUsed
	MemoryByArea
	MemoryRefusals
	Undos
	UndoneThings
	LimitRefusals
	AncestorsEnforced
	SwitchEnforced
	RequestPhase
	SlowRequests
	NodeInfo
	numberOfIDs
)

// Type is a type of metric in Prometheus.
type Type string

// The types.
const (
	Gauge     Type = "gauge"
	Counter   Type = "counter"
	Histogram Type = "histogram"
)

// Definition describes a metric.
type Definition struct {
	Name    string
	Type    Type
	Labels  []string
	Help    string // is sent with each scrape
	Details string // continues Help in the reference, in Markdown
}

// Definitions returns the definitions of all metrics, in the order of their IDs.
func Definitions() []Definition { return slices.Clone(definitions[:]) }

// The details of the metrics that need a scan of all tokens.
const (
	scanDetails   = "With more than 10,000 tokens, it is up to a minute old."
	seriesDetails = "The 20 most frequent values have their own series, and the others are added up as `(other)`. " +
		scanDetails
)

var definitions = [numberOfIDs]Definition{
	RequestPhase: {
		Name: "grove_http_request_phase_seconds", Type: Histogram, Labels: []string{"phase"},
		Help: "How long requests spent in each phase, if that was a millisecond or more.",
		Details: "The rate of the sum is the average number of requests in a [phase](../slow-requests.md#phases). " +
			"Streams and requests that wait for a change do not count.",
	},
	SlowRequests: {
		Name: "grove_slow_requests_total", Type: Counter, Labels: []string{"phase"},
		Help:    "Requests that took 250 ms or more, by their longest phase.",
		Details: "[`grove operator slow-requests`](../slow-requests.md) lists them.",
	},
	RequestDuration: {
		Name: "grove_http_request_duration_seconds", Type: Histogram, Labels: []string{"route", "code"},
		Help: "How long requests took, by route and status.",
		Details: "`route` is the path up to its first variable, " +
			"the type of the mount for a login method or secrets engine, " +
			"or `none`. `code` is the status, or `other` for a rare one.",
	},
	Tokens: {
		Name: "grove_tokens", Type: Gauge,
		Help: "Live tokens, excluding batch tokens.",
	},
	TokensByPolicy: {
		Name: "grove_tokens_by_policy", Type: Gauge, Labels: []string{"policy"},
		Help:    "Live tokens by policy.",
		Details: seriesDetails,
	},
	TokensByPath: {
		Name: "grove_tokens_by_path", Type: Gauge, Labels: []string{"path"},
		Help:    "Live tokens by path.",
		Details: seriesDetails,
	},
	TokensByRole: {
		Name: "grove_tokens_by_role", Type: Gauge, Labels: []string{"role"},
		Help:    "Live tokens by role.",
		Details: seriesDetails,
	},
	TokensLocked: {
		Name: "grove_tokens_locked", Type: Gauge,
		Help:    "Live tokens that a lock suspends.",
		Details: scanDetails,
	},
	TokensUnused: {
		Name: "grove_tokens_unused_30d", Type: Gauge,
		Help:    "Live tokens without a use in the last 30 days.",
		Details: scanDetails,
	},
	TokensExpiring: {
		Name: "grove_tokens_expiring_24h", Type: Gauge,
		Help:    "Live tokens that expire within 24 hours.",
		Details: scanDetails,
	},
	Leases: {
		Name: "grove_leases", Type: Gauge,
		Help: "Live leases.",
	},
	Revocations: {
		Name: "grove_revocations", Type: Gauge, Labels: []string{"state"},
		Help: "Ended leases whose external resources are not revoked yet.",
		Details: "The state is `pending`, `retrying`, `parked` or `held`. A parked revocation needs an operator. " +
			"A restored copy holds those of its original.",
	},
	TokenBudgets: {
		Name: "grove_token_budgets", Type: Gauge,
		Help: "Budgets of trees of tokens.",
	},
	TokenBudgetSpent: {
		Name: "grove_token_budget_spent_total", Type: Counter,
		Help:    "Units that requests to all nodes have taken from token budgets.",
		Details: "Every node counts all of them, since its start or the last restore. Nested budgets count once.",
	},
	TokenBudgetRefusals: {
		Name: "grove_token_budget_refusals_total", Type: Counter, Labels: []string{"limit"},
		Help:    "Requests to this node that a token budget has refused.",
		Details: "The limit is `requests` or `tokens`.",
	},
	AccessRequests: {
		Name: "grove_access_requests", Type: Gauge, Labels: []string{"state"},
		Help:    "Open requests for offers in the root namespace.",
		Details: "The state is `pending`, or `approved` until the requester collects its token.",
	},
	Customers: {
		Name: "grove_customers", Type: Gauge, Labels: []string{"plan"},
		Help: "Customers on each plan.",
	},
	CustomerRateRefusals: {
		Name: "grove_customer_rate_refusals_total", Type: Counter,
		Help: "Requests to this node that the rate of a plan has refused.",
	},
	Secrets: {
		Name: "grove_kv_secrets", Type: Gauge,
		Help: "Secrets in all KV mounts.",
	},
	SecretVersions: {
		Name: "grove_kv_versions", Type: Gauge,
		Help: "Versions of these secrets, including deleted and destroyed ones.",
	},
	TransitKeys: {
		Name: "grove_transit_keys", Type: Gauge,
		Help: "Keys in all mounts of the transit engine.",
	},
	TransitKeyVersions: {
		Name: "grove_transit_key_versions", Type: Gauge,
		Help: "Stored versions of these keys, including those that are out of use.",
	},
	SecretWaits: {
		Name: "grove_kv_waits", Type: Gauge,
		Help: "Requests that wait on this node for the next version of a secret.",
	},
	Certificates: {
		Name: "grove_certificates", Type: Gauge,
		Help: "Stored certificates and issuers of all secrets engines, including revoked ones.",
	},
	TiedCertificates: {
		Name: "grove_certificates_tied", Type: Gauge,
		Help: "Certificates that end with their token and are in no revocation list yet.",
	},
	RevokedCertificates: {
		Name: "grove_certificates_revoked", Type: Gauge,
		Help: "Entries of all revocation lists of certificates.",
		Details: "An entry stays until its certificate expires, " +
			"so [shorter lifetimes](../certificates.md#size-and-limits) keep the lists small.",
	},
	Entities: {
		Name: "grove_entities", Type: Gauge,
		Help:    "Stored entities.",
		Details: "If it keeps growing, [prune the unused ones](../identity.md#pruning-unused-entities).",
	},
	Groups: {
		Name: "grove_groups", Type: Gauge,
		Help: "Internal and external groups of entities.",
	},
	KeyRotations: {
		Name: "grove_key_rotations_total", Type: Counter,
		Help: "Rotations of tokens that this node has served.",
	},
	MistypedKeys: {
		Name: "grove_mistyped_keys_total", Type: Counter,
		Help: "Requests that this node has refused because the checksum of their API key was wrong.",
	},
	LeakReports: {
		Name: "grove_leak_reports_total", Type: Counter, Labels: []string{"result"},
		Help:    "Reports of leaked API keys that this node has received, by result.",
		Details: "`result` is `revoked`, or `ignored` if the key was not alive or its role disables the reports.",
	},
	AdoptionAttempts: {
		Name: "grove_adoption_attempts_total", Type: Counter, Labels: []string{"result"},
		Help: "Attempts of this node to adopt a token of the old server, by result.",
		Details: "`result` is `adopted`, `unknown`, `refused`, `limited` or `failed`. " +
			"It exists only while [tokens are adopted](../migration.md).",
	},
	AdoptionCheckAge: {
		Name: "grove_adoption_check_age_seconds", Type: Gauge,
		Help: "Time since the start of the last complete check of the adopted tokens.",
		Details: "Every earlier revocation at the old server has arrived. It exists during the adoption, " +
			"and afterwards while tokens with a parent cannot be checked.",
	},
	Restores: {
		Name: "grove_restores", Type: Gauge,
		Help: "Snapshots that were restored in the history of this state.",
	},
	HolderLocks: {
		Name: "grove_holder_locks", Type: Gauge,
		Help: "Trees that holders have locked among their own tokens.",
	},
	HolderRevocations: {
		Name: "grove_holder_revocations_total", Type: Counter,
		Help:    "Trees that holders have revoked among their own tokens.",
		Details: "It includes those that a starting node has replayed.",
	},
	BlockingScans: {
		Name: "grove_blocking_scans_total", Type: Counter,
		Help:    "Revocations by filter during whose scan other requests had to wait.",
		Details: "It includes those that a starting node has replayed.",
	},
	ImportedKeys: {
		Name: "grove_imported_keys", Type: Gauge,
		Help:    "Keys that were ever imported, including those that have ended.",
		Details: "It shows the progress of an [import](../key-import.md).",
	},
	UsageTokens: {
		Name: "grove_usage_tokens", Type: Gauge,
		Help:    "Tokens with recorded usage.",
		Details: "A token that [tracks its usage](../usage.md) counts from its first request on.",
	},
	UsageLost: {
		Name: "grove_usage_lost_requests_total", Type: Counter,
		Help:    "Requests to this node that may be missing in the usage of their tokens.",
		Details: "It rises if the node could not write its counts, or if the memory budget is full.",
	},
	PluginIntents: {
		Name: "grove_plugin_unanswered_intents", Type: Gauge,
		Help: "Requests that a plugin has not answered.",
		Details: "Each may have left [an account without a lease](../plugins.md#unanswered-requests). " +
			"The number includes those beyond a full list.",
	},
	PluginProcesses: {
		Name: "grove_plugin_processes", Type: Gauge, Labels: []string{"plugin"},
		Help:    "Running processes of plugins on this node.",
		Details: "A login method or secrets engine has one process in the whole cluster.",
	},
	PluginStarts: {
		Name: "grove_plugin_starts_total", Type: Counter, Labels: []string{"plugin"},
		Help:    "Starts of the processes that this node supervises.",
		Details: "It rises while a plugin crashes. A reload or a new owner resets it.",
	},
	PluginCalls: {
		Name: "grove_plugin_calls_total", Type: Counter, Labels: []string{"plugin"},
		Help:    "Calls of the processes that this node supervises.",
		Details: "They include existence checks, revocations and the periodic calls.",
	},
	PluginFailures: {
		Name: "grove_plugin_failures_total", Type: Counter, Labels: []string{"plugin"},
		Help:    "Calls that the processes on this node have not answered.",
		Details: "An error that a plugin returns is an answer.",
	},
	IncidentsOpen: {
		Name: "grove_incidents_open", Type: Gauge,
		Help:    "Incidents that were not released.",
		Details: "The source of such an [incident](../incident.md) issues no credentials.",
	},
	IncidentsEnding: {
		Name: "grove_incidents_ending", Type: Gauge,
		Help:    "Ended incidents whose credentials are still being removed.",
		Details: "If it stays above 0, leases and certificates are not yet revoked: see the log of the leader.",
	},
	Namespaces: {
		Name: "grove_namespaces", Type: Gauge,
		Help:    "Namespaces besides the root namespace.",
		Details: "A cluster without any has none of the metrics of namespaces.",
	},
	NamespacesNearLimit: {
		Name: "grove_namespaces_near_limit", Type: Gauge, Labels: []string{"limit"},
		Help:    "Namespaces that use at least 80% of a limit.",
		Details: "The limits are `memory`, `mounts` and `tokens`. `grove namespace limits` shows the usage.",
	},
	NamespaceRefusals: {
		Name: "grove_namespace_refusals_total", Type: Counter, Labels: []string{"limit"},
		Help:    "Requests that a limit of a namespace has refused.",
		Details: "The [limits](../namespaces.md#limits) are `memory`, `mounts`, `tokens` and `rate`.",
	},
	MFASecrets: {
		Name: "grove_mfa_secrets", Type: Gauge,
		Help: "TOTP secrets of all entities and methods.",
	},
	MFALockouts: {
		Name: "grove_mfa_lockouts", Type: Gauge,
		Help:    "TOTP secrets that are locked after too many wrong passcodes.",
		Details: "Only a client with valid credentials can send a passcode, so a lockout can mean a stolen password.",
	},
	MFALogins: {
		Name: "grove_mfa_logins_total", Type: Counter, Labels: []string{"result"},
		Help: "Second factors that this node has asked for or checked.",
		Details: "The result is `required`, `accepted`, `enrolled`, `wrong`, `replayed`, `locked_out`, " +
			"or `unusable` for a " +
			"missing passcode or secret.",
	},
	RaftLeader: {
		Name: "grove_raft_leader", Type: Gauge,
		Help:    "1 if this node is the leader.",
		Details: "The sum over all nodes should be 1.",
	},
	RaftTerm: {
		Name: "grove_raft_term", Type: Gauge,
		Help:    "Raft's term.",
		Details: "It grows with each election, so a steady rise means an unstable leader.",
	},
	RaftCommitIndex: {
		Name: "grove_raft_commit_index", Type: Gauge,
		Help: "Last entry that this node knows to be committed.",
	},
	RaftAppliedIndex: {
		Name: "grove_raft_applied_index", Type: Gauge,
		Help: "Last entry that this node has applied.",
	},
	RaftLastContact: {
		Name: "grove_raft_last_contact_seconds", Type: Gauge,
		Help:    "Time since the last contact with the leader.",
		Details: "Only followers have it.",
	},
	StateAge: {
		Name: "grove_state_age_seconds", Type: Gauge,
		Help: "Time since a majority last confirmed that this node's state is current.",
		Details: "It is usually under three seconds, " +
			"and is absent until the node has caught up after its start. Stale reads " +
			"compare it with `max_stale_age`.",
	},
	Healthy: {
		Name: "grove_healthy", Type: Gauge,
		Help:    "It is 1 if this node can serve now, and 0 otherwise.",
		Details: "It agrees with `sys/health`, and is also 1 on a healthy node of a standby. Alert if it stays 0.",
	},
	UnhealthyCause: {
		Name: "grove_unhealthy_cause", Type: Gauge, Labels: []string{"cause"},
		Help:    "It is 1 for the cause that keeps this node from serving.",
		Details: "A healthy node does not have it. The label is the `unhealthy_cause` of `sys/health`.",
	},
	DiagnoseSeverity: {
		Name: "grove_diagnose_severity", Type: Gauge, Labels: []string{"check"},
		Help:    "Result of a check of the whole cluster: 0 passed, 1 warning, 2 incomplete, 3 critical.",
		Details: "It is up to a minute old. `grove operator diagnose` prints the [findings](../monitoring.md#findings).",
	},
	DiskSync: {
		Name: "grove_disk_sync_seconds", Type: Gauge,
		Help: "Time that this node's disk takes to write and sync entries of the log.",
		Details: "It is the median of the last five writes, or the age of an unfinished write if that is more. " +
			"An idle node keeps its last value. Alert if it stays above 0.1.",
	},
	DiskFull: {
		Name: "grove_disk_full", Type: Gauge,
		Help:    "1 if the disk of this node's log is full.",
		Details: "The node can still be healthy, because [checks of tokens go on](../health.md#full-disks). Alert at once.",
	},
	ClockSkew: {
		Name: "grove_clock_skew_seconds", Type: Gauge,
		Help:    "How far this node's clock is from those of a majority of the voters.",
		Details: "Alert before it reaches `max_clock_skew`.",
	},
	PeerRoundTrip: {
		Name: "grove_peer_round_trip_seconds", Type: Gauge, Labels: []string{"peer"},
		Help:    "The time in which another member answers the leader.",
		Details: "Only the leader has it, and only for the members that answer.",
	},
	AuditFailures: {
		Name: "grove_audit_failures_total", Type: Counter, Labels: []string{"device"},
		Help:    "Records that an audit device failed to write.",
		Details: "Alert on any increase, because requests fail while no device works.",
	},
	BuildInfo: {
		Name: "grove_build_info", Type: Gauge, Labels: []string{"version"},
		Help: "1, with the release of this node.",
	},
	ClusterVersion: {
		Name: "grove_cluster_version", Type: Gauge,
		Help:    "The version of the replicated behavior in force.",
		Details: "It rises at the end of an upgrade.",
	},
	MaxClusterVersion: {
		Name: "grove_max_cluster_version", Type: Gauge,
		Help: "The newest cluster version that this node supports.",
	},
	Sealed: {
		Name: "grove_sealed", Type: Gauge,
		Help: "1 while the node waits for its key service, for unseal keys or for a cluster, else 0.",
		Details: "It says what `sys/seal-status` says. A node that cannot open its data reports only this metric, " +
			"`vault_core_unsealed` and the wrong unseal keys, and needs no token for that.",
	},
	SealProtected: {
		Name: "grove_seal_protected", Type: Gauge,
		Help: "1 if a seal encrypts the keys in the data directory, and 0 if they are in clear.",
	},
	SealPending: {
		Name: "grove_seal_migration_pending", Type: Gauge,
		Help:    "1 while the node has not stored its keys as its seal blocks say, else 0.",
		Details: "If it lasts, the key service fails or an upgrade is unfinished; `grove status` has the reason.",
	},
	SealFailing: {
		Name: "grove_seal_failing", Type: Gauge,
		Help:    "1 if the node's last check of its key service has failed, else 0.",
		Details: "The node keeps serving, but may stay sealed at its next start; `grove status` has the reason.",
	},
	SnapshotsNeedSealKey: {
		Name: "grove_snapshots_need_seal_key", Type: Gauge,
		Help:    "1 if neither a seal nor unseal keys decrypt the cluster's snapshots, else 0.",
		Details: "`grove operator rekey` makes unseal keys that do.",
	},
	UnsealKeys: {
		Name: "grove_unseal_keys", Type: Gauge,
		Help: "The number of unseal keys of the cluster, or 0 if it has none.",
	},
	WrongUnsealKeys: {
		Name: "grove_wrong_unseal_keys_total", Type: Counter,
		Help: "Unseal keys that this node has refused while it was sealed or waited to join.",
	},
	AdmittedNodes: {
		Name: "grove_admitted_nodes_total", Type: Counter,
		Help:    "Certificates that this node has issued to joining nodes while it was the leader.",
		Details: "A joining node receives all data, so alert on an increase that you do not expect.",
	},
	ArchiveRole: {
		Name: "grove_archive_role", Type: Gauge, Labels: []string{"role"},
		Help:    "It is 1 for the role of a cluster that has an archive.",
		Details: "The roles are primary, demoting, standby and replaced.",
	},
	ArchiveLag: {
		Name: "grove_archive_lag_seconds", Type: Gauge,
		Help:    "Time since the archive last had the whole log, or a standby the whole archive.",
		Details: "Only the leader reports it. It is below 2 while all is well, and 0 on an idle primary.",
	},
	ArchiveLagEntries: {
		Name: "grove_archive_lag_entries", Type: Gauge,
		Help:    "Log entries that the archive lacks.",
		Details: "Only the leader reports it. The archive gets a gap when they exceed the log that the nodes keep.",
	},
	ArchiveFailing: {
		Name: "grove_archive_failing", Type: Gauge,
		Help:    "It is 1 while the last attempt to write, prune or follow the archive has failed.",
		Details: "Only the leader reports it. `grove operator archive status` shows the error.",
	},
	StandbyCopyLag: {
		Name: "grove_standby_copy_lag_seconds", Type: Gauge,
		Help:    "Time since the copy on this node's disk last had the whole archive.",
		Details: "Each node of a standby reports it. Without a copy, it is the time since the cluster became a standby.",
	},
	ArchiveGap: {
		Name: "grove_archive_last_gap_timestamp_seconds", Type: Gauge,
		Help:    "End of the last gap in the present timeline of the archive.",
		Details: "Only the leader reports it, and only if there is a gap.",
	},
	BackupAge: {
		Name: "grove_backup_age_seconds", Type: Gauge,
		Help:    "Time since the last complete backup of the cluster began, at any node.",
		Details: "It is absent before the first backup, so also alert on `absent()`.",
	},
	ScheduleAge: {
		Name: "grove_backup_schedule_age_seconds", Type: Gauge, Labels: []string{"schedule"},
		Help:    "Time since the last verified snapshot of a schedule began.",
		Details: "It is absent before the first one. Alert when it exceeds twice the interval.",
	},
	LeaseQuotaCounter: {
		Name: "grove_lease_quota_counter", Type: Gauge, Labels: []string{"quota"},
		Help: "Tokens and leases that count against a lease count quota.",
	},
	LeaseQuotaMax: {
		Name: "grove_lease_quota_max", Type: Gauge, Labels: []string{"quota"},
		Help: "The max_leases of a lease count quota.",
	},
	LeaseQuotaRefusals: {
		Name: "grove_lease_quota_refusals_total", Type: Counter, Labels: []string{"quota"},
		Help: "Tokens and leases that a lease count quota has refused in the whole cluster.",
		Details: "Every node counts the same refusals. It omits those that a node decides without a log entry: " +
			"batch tokens, logins with MFA and wrapped reads.",
	},
	LocalAnswers: {
		Name: "grove_local_answers_total", Type: Counter,
		Help: "Requests that a listener with stale_reads has answered without asking the leader.",
	},
	GateRefusals: {
		Name: "grove_gate_refusals_total", Type: Counter, Labels: []string{"gate"},
		Help: "Requests to this node that a gate of the admission has refused.",
		Details: "The gates are token, namespace, wrapping, address, binding, audience, entity, lock, clock, policy, " +
			"rate and budget.",
	},
	RateQuotaRefusals: {
		Name: "grove_rate_quota_refusals_total", Type: Counter, Labels: []string{"quota"},
		Help: "Requests to this node that a rate limit quota has refused.",
	},
	RateQuotaOverflows: {
		Name: "grove_rate_quota_overflows_total", Type: Counter,
		Help:    "Counts of rate limit quotas for which this node had no lasting place.",
		Details: "While it rises, some new clients are limited less exactly. Shorter intervals free the places sooner.",
	},
	DrillAge: {
		Name: "grove_archive_drill_age_seconds", Type: Gauge,
		Help:    "Time since the last successful drill of the archive ended.",
		Details: "It is absent before the first one. Alert when it exceeds twice the interval of the drills.",
	},
	DrillRestore: {
		Name: "grove_archive_drill_restore_seconds", Type: Gauge,
		Help:    "Time that the last successful drill took to read and replay the archive.",
		Details: "A restore of the end of the archive takes at least as long.",
	},
	DrillFailures: {
		Name: "grove_archive_drill_failures", Type: Gauge,
		Help:    "Failed drills of the archive since the last successful one.",
		Details: "`grove operator archive drill -status` shows the last error.",
	},
	ScheduleFailures: {
		Name: "grove_backup_schedule_failures", Type: Gauge, Labels: []string{"schedule"},
		Help:    "Failed attempts of a schedule since its last verified snapshot.",
		Details: "The status of the schedule has the last error.",
	},
	ScheduleFolderMissing: {
		Name: "grove_backup_schedule_folder_missing", Type: Gauge, Labels: []string{"schedule"},
		Help:    "It is 1 while the folder of a schedule is gone or is another one, and 0 otherwise.",
		Details: "Mount the folder, or write the schedule again to accept the new one.",
	},
	CertificateExpiry: {
		Name: "grove_certificate_expiry_timestamp_seconds", Type: Gauge, Labels: []string{"certificate"},
		Help: "End of a certificate of this node, in seconds since 1970.",
		Details: "The label is the file of a listener's certificate, " +
			"or `node` or `authority` for the links between nodes. " +
			"Alert when the value less `time()` is under a week.",
	},
	ClusterInfo: {
		Name: "grove_cluster_info", Type: Gauge, Labels: []string{"name"},
		Help: "1, with the name of the cluster.",
	},
	NodeInfo: {
		Name: "grove_node_info", Type: Gauge, Labels: []string{"node_id"},
		Help: "1, with the ID of this node.",
	},
	RunningRequests: {
		Name: "grove_running_requests", Type: Gauge,
		Help:    "Requests that this node has not answered yet, including streams.",
		Details: "`sys/in-flight-req` lists them.",
	},
	UnauditedRequests: {
		Name: "grove_unaudited_requests_total", Type: Counter, Labels: []string{"record"},
		Help: "Requests to this node whose record no audit device has accepted. The record is request or response.",
	},
	RaftPeers: {
		Name: "grove_raft_peers", Type: Gauge,
		Help: "Members of the cluster, with or without a vote.",
	},
	AutopilotHealthy: {
		Name: "grove_autopilot_healthy", Type: Gauge,
		Help: "1 if all members are healthy, else 0. Only the leader reports it.",
	},
	AutopilotNodeHealthy: {
		Name: "grove_autopilot_node_healthy", Type: Gauge, Labels: []string{"node"},
		Help: "1 if a member is healthy, else 0. Only the leader reports it.",
	},
	FailureTolerance: {
		Name: "grove_autopilot_failure_tolerance", Type: Gauge,
		Help: "Healthy voters that may fail without ending the quorum. Only the leader reports it.",
	},
	TokensByMethod: {
		Name: "grove_tokens_by_method", Type: Gauge, Labels: []string{"type"},
		Help:    "Live tokens by the type of the login method that has issued them, or token.",
		Details: scanDetails,
	},
	TokensWithoutExpiry: {
		Name: "grove_tokens_without_expiry", Type: Gauge,
		Help:    "Live tokens that never expire.",
		Details: scanDetails,
	},
	TokensCreated: {
		Name: "grove_tokens_created_total", Type: Counter,
		Help: "Tokens that the cluster has ever created, excluding batch tokens.",
	},
	MemoryBudget: {
		Name: "grove_memory_budget_bytes", Type: Gauge,
		Help: "Memory budget of the state; 0 if there is none.",
	},
	MemoryUsed: {
		Name: "grove_memory_used_bytes", Type: Gauge,
		Help:    "Memory that counts against the budget.",
		Details: "Alert before it reaches the budget, at which the cluster refuses to grow.",
	},
	MemoryByArea: {
		Name: "grove_memory_area_bytes", Type: Gauge, Labels: []string{"area"},
		Help: "Used memory by area of the state.",
	},
	Undos: {
		Name: "grove_undos_total", Type: Counter, Labels: []string{"result"},
		Help: "Undos that this node has run, without dry runs. The result is finished or failed.",
	},
	UndoneThings: {
		Name: "grove_undo_things_total", Type: Counter, Labels: []string{"verdict"},
		Help: "Tokens and objects in the undos of this node. The verdict is returned or stays_away.",
	},
	LimitRefusals: {
		Name: "grove_token_limit_refusals_total", Type: Counter,
		Help: "Requests to this node that a token's policies allow, and that its inline rules, " +
			"its ancestors or its depth refuse.",
	},
	AncestorsEnforced: {
		Name: "grove_delegation_enforced", Type: Gauge,
		Help: "1 if a child may do only what its ancestors may, else 0.",
	},
	SwitchEnforced: {
		Name: "grove_switch_enforced", Type: Gauge, Labels: []string{"name"},
		Help: "1 if the switch is on, else 0.",
	},
	MemoryRefusals: {
		Name: "grove_memory_refusals_total", Type: Counter,
		Help: "Requests to this node that the memory budget has refused.",
	},
}
