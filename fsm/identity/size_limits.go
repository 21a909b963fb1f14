package identity

// Bounds of entities.
const (
	// MaxBatch is the number of entities that one command deletes.
	MaxBatch   = 4096
	maxAliases = 64
	maxMerged  = 1024 // former entities in one entity
	// MaxMergeSources is the number of entities that one command merges into another.
	MaxMergeSources = 128
)

// Bounds of groups.
const (
	// maxGroups is that of the root namespace. The limit of memory bounds those of a team.
	maxGroups = 1 << 17
	// maxGroupLinks is the sum of the groups, their policy names and their parents in any other namespace. Each
	// request of a member may visit them all while it holds the state's lock.
	maxGroupLinks = 4096
	// MaxMembers is the number of entities in an internal group. External groups have no bound.
	MaxMembers = 16384
	// MaxSubgroups is the number of groups that are direct members of one group.
	MaxSubgroups = 1024
	maxParents   = 256
)

// Bounds of the texts that an operator writes. Those of metadata are Vault's.
const (
	MaxName          = 512
	MaxPolicies      = 1024
	MaxMetadataPairs = 64
	MaxMetadataKey   = 128
	MaxMetadataValue = 512
)

// Bounds of a Claim.
const (
	MaxClaimName   = 4096
	MaxClaimGroups = 16384
)
