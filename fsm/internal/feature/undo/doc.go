// Package undo copies what one request has ended from the log into the present state (P21).
//
// Contract: a thing returns as it was just before the request, and is subject to everything present. It
// stays away if it has expired, if a later command would have ended it too, or if its name is taken.
//
// An Undo runs on one node, beside its replica. Its restore.Rewind keeps the lost things in a copy of the
// earlier state, and repeats the later commands there. That copy alone decides what may return. The log
// grows meanwhile, so the Undo works in rounds:
//
//	BeginUndo       opens the Watch, in which every replica notes the names that commands end
//	catch up, plan  the rewind reaches an index after that entry
//	steps           Apply puts off each thing that the Watch has seen since that index
//
// The next round judges the things that were put off. The Watch may therefore suspect too much, but
// never too little. An abandoned undo leaves only a Watch, which expires.
//
// # The path of an undo
//
// The node that receives the request does the work:
//
//  1. Replay. The node replays the archive privately. The rewind copies the state just before the
//     mistake, and repeats each later revocation on that copy.
//  2. Watch. After BeginUndo, every replica notes the names that commands revoke or delete, even
//     absent ones.
//  3. Plan. The replay catches up. Lost objects that survive in the copy may return.
//  4. Apply. Bounded commands insert objects and then tokens, parents first, within quotas and
//     budgets.
//
// # Decisions
//
// The Watch only flags conflicts, and the rewind decides them, so each revocation is defined once
// (conflicts.go). An undo that failed at any revocation would starve on a busy cluster. Tokens that
// returned locked would stay locked if the undo were abandoned.
//
// A repeated undo reads its progress from the log, so tokens return once and a crash leaves no
// debris. As a job of the leader, an undo would replay the archive after each failover.
//
// A revocation that has missed a returned token is stale. Otherwise the token would escape it
// (overtaken_revocations.go).
//
// A request that was undone does not block the undo of an earlier one. Otherwise a revocation that
// was sent twice would be permanent.
//
// A dry run applies the real steps privately, so it meets the same quotas and budgets.
//
// The tree of a former child moves below its returned parent in one entry, so no revocation misses
// a part of it. The tree is renumbered, because snapshots need parents first (forest/attach.go).
// Inserting its tokens again would end their leases.
//
// Orphans that would have ended with their parent are only listed (child_report.go). The mistake
// itself stopped the parent's renewals, and revoking the orphans would cause an irreversible
// outage.
package undo
