// Package seal encrypts the secrets that engines and the API must be able to read again. They are
// stored encrypted in the log, in snapshots and in values that clients hold.
//
// Contract: data is encrypted with a data key, one for each term of the keyring. The replicated
// state holds the data keys, encrypted with the seal key. Only the nodes hold the seal key, so a
// log or a snapshot alone reveals no secret. One log entry starts a new term. Data of older terms
// stays readable. The cipher is XChaCha20-Poly1305 with random nonces of 192 bits, so no nonce
// counter is needed.
//
// A node with a seal block stores its seal key only in an Envelope:
//
//	key service ─wraps─► envelope key ─► credentials.json: seal key ─► data keys ─► secrets
//
// With the seal "shamir", the unseal keys take the place of the key service, and credentials.json
// also holds a DiskKey, which encrypts the node's log and snapshots.
//
// After a change of the seal, credentials.json also has an envelope for each former seal, until the seal
// key is rotated.
//
// The replicated state holds the seal key in an envelope, too, so that a snapshot and the key
// service suffice for a restore. It also holds the seal key in escrow for the unseal keys, so that a
// snapshot and enough of those suffice, too.
//
// A Keyring and a Keeper are safe for concurrent use.
//
// # Decisions
//
// The seal key is part of the credentials that members hand to a new node, and rotating the
// cluster's authority does not change it. Keys derived from the authority would be lost with its
// rotation. A key for each node is not possible, because every node must read every ciphertext.
// Restoring another cluster's snapshot re-encrypts its data keys with this cluster's seal key. If
// the snapshot's seal key is not available, the leader adds a term that its nodes can read.
//
// The service wraps an envelope key and not the credentials themselves, because a serving node
// rewrites them for each new certificate and must not depend on the service.
//
// The envelope key also encrypts the seal key in snapshots, so nodes rewrite both without the
// service, and the migration to another seal replaces one file. If the seal encrypted replicated
// entries, all members would have to migrate together.
//
// The seal key is escrowed under a public key that derives from the unseal keys, so a rotation
// renews the escrow without them (escrow.go). With a shared secret, an old disk would reveal all
// later keys.
//
// That public key also wraps the envelope key of the seal "shamir", so a rekey sends no secret to
// the members (keys/shamir_seal.go). An authenticator in the envelope keeps outsiders from forging
// a data directory that operators would unseal (recipient.go).
package seal
