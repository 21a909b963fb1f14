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
package load
