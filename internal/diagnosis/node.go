package diagnosis

import "time"

// Node holds the facts about one member.
type Node struct {
	ID        string
	Voter     bool
	Zone      string // its redundancy zone, or ""
	Silent    bool   // it has not answered, so the further fields are unset
	Release   string
	ClockSkew time.Duration
	// RoundTrip is the time in which it answers the node that diagnoses. It is zero for that node.
	RoundTrip time.Duration
	// DiskFull means that the log has only its reserve left.
	DiskFull bool
	// Cause and Reason say why the node cannot serve. They are empty for a healthy one.
	Cause, Reason string
	// Details is nil if the node is silent, is starting, or runs an earlier release.
	Details *Details
}

// Details are the facts that a node gathers only for a diagnosis.
type Details struct {
	Time time.Time `json:"time"`
	// Seal is the type of the seal that encrypts the node's keys, or "".
	Seal        string `json:"seal"`
	SealPending string `json:"seal_pending"`
	SealFailure string `json:"seal_failure"`
	// SealOtherKey reports that the seal has the type of the one that opens snapshots, but another key.
	SealOtherKey bool `json:"seal_other_key"`
	// FormerSeals lists the types of the seals that the node has left since the last rotation of the seal
	// key. They still open it, if its seal is a key service.
	FormerSeals string `json:"former_seals"`

	PlainListeners  []string             `json:"plain_listeners"`  // the addresses without TLS
	CertificateEnds map[string]time.Time `json:"certificate_ends"` // of the listeners, by file
	ReloadErrors    []string             `json:"reload_errors"`    // of the listeners
	FailingAudit    []string             `json:"failing_audit"`    // the paths of devices

	// AuthorityStart and AuthorityEnd bound the lifetime of the authority for the links between nodes.
	AuthorityStart time.Time `json:"authority_start,omitzero"`
	AuthorityEnd   time.Time `json:"authority_end,omitzero"`

	// ForeignClusters holds the IDs of the other clusters at the node's retry_join addresses, by address.
	ForeignClusters map[string]string `json:"foreign_clusters"`
	// SoleVoter is set if the node's cluster has no other voter.
	SoleVoter bool `json:"sole_voter"`
	// UnreadableJoinAddresses holds the errors of the retry_join addresses that answer, but not as a node.
	UnreadableJoinAddresses map[string]string `json:"unreadable_join_addresses"`
	// LookupWarning names the members whose host names the node fails to look up.
	LookupWarning string `json:"lookup_warning"`

	// IgnoredRestrictions has the warnings about options of the configuration that restrict nothing in Grove.
	IgnoredRestrictions []string `json:"ignored_restrictions"`
	// ProxyLoginListeners has the addresses of the listeners at which a proxy's own certificate logs in.
	ProxyLoginListeners []string `json:"proxy_login_listeners"`
	// TracingError says why tracing is off although the environment names a collector.
	TracingError string `json:"tracing_error"`
	// LacksSampler is set if the node traces every request because its environment names no sampler.
	LacksSampler bool `json:"lacks_sampler"`

	Plugins Plugins `json:"plugins"`

	AuditDirectory string `json:"audit_directory"`
	DataDirectory  string `json:"data_directory"`

	StateBytes int64  `json:"state_bytes"`
	DiskFree   int64  `json:"disk_free"`
	DiskError  string `json:"disk_error"` // why DiskFree is unknown

	// RunsArchive is set on the node that writes or follows the archive.
	RunsArchive  bool          `json:"runs_archive"`
	ArchiveLag   time.Duration `json:"archive_lag"`
	ArchiveError string        `json:"archive_error"`
	// SiteLacks names the audit devices and snapshot schedules of the primary that a standby lacks.
	SiteLacks []string `json:"site_lacks"`
}
