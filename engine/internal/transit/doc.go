// Package transit is the secrets engine that encrypts, signs and computes HMACs with named keys, which
// clients use but never hold. Its routes, ciphertexts and key backups are those of Vault.
//
// # Storage
//
//	kept/key/NAME                the folder of the key that has the name: NAME/ID
//	kept/settings/NAME/ID        its type, its settings and its latest version
//	kept/version/NAME/ID/NUMBER  one version: the time, the public key and the sealed secrets
//	kept/deleted/NAME/ID         the highest version number of a deleted key, unless that is 1
//	kept/config                  the settings of the mount
//	cache-size                   a setting without effect
//	wrapping-key                 the key of the mount for imports
//
// # Invariants
//
//   - A transaction that changes a version also reads and writes the settings. Two changes of one key
//     therefore conflict, and no request uses a version that is not stored.
//   - The secrets of a version never change, and a key never has two versions with one number.
//   - Only the deletion of a key and a trim destroy versions. The restore of a snapshot keeps all
//     entries below storage.KeptPrefix, and adds the deleted ones of the snapshot. The random ID
//     separates a key from an earlier one of its name, which Due then makes available under another.
//   - A cached value counts only for the bytes that it was decoded from, and until the next restore
//     of a snapshot, so it is never stale.
package transit
