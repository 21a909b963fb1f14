// Package identity stores entities, their aliases, and groups.
//
// An entity is a person or a program. An alias is its name at one login method. A group has
// entities and other groups as members. The tokens of an entity have the policies of the entity
// and of all its groups, in addition to their own.
//
// # Contract
//
// A Store is a value without clock, lock or goroutine, for one writer or many readers. A write
// that returns an error has changed nothing. An Entity and a *Group never change, so readers may
// keep them. Every replica holds all indexes, so a new leader has nothing to load.
//
// # Memory
//
// An entity with its aliases is one string, which the garbage collector does not scan; see
// Entity.encode. The strings are in copy-on-write pages, which Freeze shares. One hash index without
// pointers finds them by ID, name and alias. Groups are few, and are ordinary values.
//
// An entity lists its groups by their keys. A group gets a new key when its alias changes, and a
// key that no group has counts for nothing. A group of any size thus loses its members in one step.
//
// # Sources of groups
//
// The roles of one mount may read the user's groups from different sources, or from none. An alias
// remembers the last report of each source, and the entity is a member while any of them names the
// group. A token has the grants only of the groups that its own source has reported.
//
// # IDs
//
// Releases without stored entities derived the ID of a user from the mount and the alias. The
// first entity of such a user keeps the derived ID. All other IDs are random, and carry a checksum
// that tells them from derived ones. A token whose entity is not stored is therefore in one of
// three cases:
//   - The ID is random: the entity was deleted.
//   - The ID is derived and retired: the entity was deleted. The ID is never used again.
//   - The ID is derived and not retired: the user has not logged in since the upgrade.
//
// Only the mounts of those releases derive IDs, so deletions elsewhere leave nothing behind.
//
// # Invariants
//
// Store.Check verifies them:
//   - IDs, names and aliases are unique, and the index finds each of them.
//   - An entity has at most one alias for each mount.
//   - Only an external group has an alias, and only an internal group has subgroups.
//   - Groups have no cycles.
package identity
