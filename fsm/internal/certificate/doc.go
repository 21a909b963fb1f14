// Package certificate stores the certificates that secrets engines have issued, their revocation
// lists, and their ties to tokens.
//
// # Contract
//
// A Table is a value without clock, lock or goroutine. Its visible behavior depends only on the
// sequence of operations. A View is an immutable copy, and costs nothing to take.
//
// # Ties
//
// A tied certificate names a holder, which stands for a token. For readers it is revoked as soon as
// that token is dead; the caller checks that in the forest. EndHolder records the removal of the
// token in one step, and Reclaim moves its certificates to their revocation lists in bounded steps.
// Holders have numbers, so a later token with the same hash revives nothing.
//
// # Sweeps
//
// RevokeBelow, StartHolderCheck and RemoveMount concern any number of certificates. Each only records
// its work, and later calls do it in bounded steps. Their positions are part of the Header.
//
// # Memory
//
// Certificates, their indexes and the revocation lists lie in pages without pointers, so that they add
// little work for the garbage collector. A Record never changes: a revocation adds an entry to a list.
//
// # Decisions
//
// All certificates share one table, and read their status from the forest. So a revocation stays
// one mark, OCSP is right at once, and issuing never conflicts. Leases would cost memory and calls
// of the engine, and the storage of a mount has no deadlines.
//
// # Invariants
//
// Check verifies them:
//   - Every certificate is in the indexes by ID and by expiry.
//   - A tied certificate is either in the index of ties or in its revocation list, and no other
//     certificate is in that index.
//   - Every tie has a holder, and every holder has a tie. A token has at most one that has not ended.
//   - The version of a list grows with every change of its entries.
package certificate
