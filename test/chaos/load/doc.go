// Package load simulates the clients of a chaos run. They create trees of tokens, use, renew, read,
// lock and revoke them through all nodes, and record all requests and answers. They also check
// tokens as a gateway does, accept stale answers, and save and restore backups. Persons log in,
// and their entities are disabled and enabled. Further clients take one item after the other through
// its life; see history.Topic.
//
// Contract: all clients share a pool of trees. Therefore concurrent uses of one token, and
// creations below a token that is being revoked, are frequent. A token is also used on one node
// right after another node has created or revoked it. The history has every request that a
// client repeats, and the HTTP client repeats none.
//
// # Clients
//
// The checks in the manner of a gateway present use-limited tokens, with repeats. Stale reads go to
// every node, whose max_stale_age is one second. A third of the checks and token operations are
// parts of combined requests. Parts for one node with the same headers gather for 2 ms and share a
// request. The report's section "judged" counts the uses and the requests to budgets that were one
// of several parts.
//
// The other clients each have one job:
//   - Three clients race to write, read and list secrets, and to move, copy and delete
//     their folders. porcupine checks these histories against a model in which saves and restores
//     are steps too.
//   - Users log in for the first time on all nodes at once, which must make one entity. While that
//     entity is disabled, no node may accept their tokens or a descendant.
//   - Another client spends small token budgets on all nodes at once, each of which must admit
//     exactly its limit. Every second one is that of a customer with two keys.
//   - Logins on all nodes race for the last places of lease count quotas, and revocations free
//     them.
//   - A key rotates itself again and again: every node must accept the keys that work, and refuse
//     those that have ended.
//   - A client saves a backup and restores it some seconds later, while the faults go on.
//     -restore-interval sets how often.
//
// The S3 server and the old server are mocks in the process of the run. They listen on loopback, or
// on the gateway of the containers' network. All clients but those of the migration send the header
// X-Grove-Adoption, which keeps the nodes from asking the old server about their dead tokens.
//
// # A distant region
//
// Half of the writes, charged requests and stale reads of the distant node go to its local
// listener, without a header. Further clients read a secret there that changes all the time, and
// present tokens right after their creation and revocation.
package load
