// Package pki holds the keys and certificates of a cluster: its authorities, the credentials of a
// node, and the secrets that admit a new node.
//
// Contract:
//   - A certificate names one node of one cluster. Verify accepts it only if an authority of that
//     cluster signed it. No other trust exists, and no date counts.
//   - A private key leaves the process in two ways only: Credentials.SaveSealed writes it to a file
//     with mode 0600, encrypted if the node has a seal, and Grant passes the authority's key to a
//     new member.
//   - A join token or a cluster key is never sent. Both sides derive a key pair from it and prove
//     its possession with TLS.
//
// All keys are Ed25519. Values do not change after their creation and are safe for concurrent use.
//
// # Decisions
//
// Every member holds the authority's key: any voter may lead and admit a node, and each node renews
// its own certificate. A key in the log would need another secret to protect it; a key on the leader
// only is lost with that leader.
//
// Certificates do not expire, because nodes must reach each other to learn that a clock is wrong.
// Expiry would protect nothing: a node's key is stored with that of the authority, which signs new
// dates. Only a rotation ends the trust in a key.
//
// All keys are Ed25519, because a key pair is a seed of 32 bytes and can be derived from a secret.
// A join token is never sent: the log would need a value to compare it with, and a bug in verifying
// the link would reveal the token.
//
// Key, certificate and authorities are in one file, so that they change together.
//
// # Rotation
//
// Three steps of the log replace the authority: all nodes trust the old and the new one; the new
// one signs, and every node makes a new key and certificate; the old one is removed, and older
// links are closed. The leader takes a step when every server has reported the previous one, so
// that no server is locked out. The log has certificates only: the new key goes from member to
// member over their links. If it is lost with the leader that made it, the next leader makes
// another. The gossip key follows in the same three steps.
package pki
