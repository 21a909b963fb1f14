package identity

// Bounds of entities.
const (
	// MaxDeletions is the number of entities that one request deletes.
	MaxDeletions = 1 << 18
	// MaxBatch is the number of entities that one step of a pruning or an undo handles.
	MaxBatch = 4096
	// Each request of an entity may read all its aliases and merged IDs.
	maxAliases = 4096
	maxMerged  = 16384 // former entities in one entity
	// MaxMergeSources is the number of entities that one command merges into another.
	MaxMergeSources = 128
)

// Bounds of groups.
const (
	// maxGroups is that of the root namespace. The limit of memory bounds those of a team.
	maxGroups = 1 << 17
	// maxGroupLinks is the sum of the groups, their policy names and their parents in any other
	// namespace. It applies only below cluster version 10.
	maxGroupLinks = 4096
	// MaxMembers is the number of entities in an internal group, which one log entry writes. External groups
	// have no bound.
	MaxMembers = 1 << 18
)

// Bounds of the texts that an operator writes. Those of metadata are Vault's.
const (
	MaxName          = 512
	MaxPolicies      = 10_000
	MaxMetadataPairs = 64
	MaxMetadataKey   = 128
	MaxMetadataValue = 512
)

// Bounds of a Claim.
const (
	MaxClaimName   = 4096
	MaxClaimGroups = 1 << 18
)

// Bounds holds the bounds that depend on the cluster version.
type Bounds struct {
	Deletions, Aliases, Merged  int
	Members, Subgroups, Parents int
	Policies, ClaimGroups       int
	// LoginMetadata applies the bounds of an operator's metadata to Claim.Metadata, too.
	LoginMetadata bool
}

// PresentBounds returns the bounds from cluster version 10 on.
func PresentBounds() Bounds {
	return Bounds{
		Deletions: MaxDeletions, Aliases: maxAliases, Merged: maxMerged,
		Members: MaxMembers, Subgroups: maxGroups, Parents: maxGroups,
		Policies: MaxPolicies, ClaimGroups: MaxClaimGroups,
	}
}

// EarlierBounds returns the bounds below cluster version 10.
func EarlierBounds() Bounds {
	return Bounds{
		Deletions: 4096, Aliases: 64, Merged: 1024,
		Members: 16384, Subgroups: 1024, Parents: 256,
		Policies: 1024, ClaimGroups: 16384, LoginMetadata: true,
	}
}
