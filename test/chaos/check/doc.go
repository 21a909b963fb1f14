// Package check checks the history of a chaos run against the promises of the product.
//
// Contract: no violation is reported if some order of the overlapping operations explains all
// answers. An operation with unknown outcome may have taken effect at any time after its start, or
// never. The checkers, except for porcupine, take linear time in the number of operations for each
// branch, apart from sorting and comparing the operations of each token.
//
//	P1   a use-limited token served more requests than it had uses, or one use served two
//	P2   more uses are gone than requests can have consumed
//	P3   a success began after a revocation was acknowledged
//	P4   a success of a descendant began after an ancestor was seen dead
//	P5   a creation took effect twice, or took effect although it was refused
//	P6   a token was alive after it had been seen dead
//	P8   the nodes hold different tokens after all faults are healed
//	P9   a token was served after its deadline plus the clock tolerance
//	P10  a healthy node answered with an error, or a node refused a read while all disks were full
//	P12  a token budget admitted more than its limit, or refused a request that it could pay for
//	P15  a lease count quota was exceeded, or refused a login while it had room
//	P18  a tied certificate was good after the revocation of its token, or revoked before it
//	P21  an undo left a token of the mistake away, or changed what had happened since
//	P20  a majority served too late or too slowly, a node misreported its health or the failure
//	     tolerance, or a run with sick spells has not judged these
//	P22  a thief's credential worked while it was contained or ended, a bystander's stopped, or the
//	     report differed from the secrets that were read
//	P23  a bound token, or one that was made from it, worked without its key or after the revocation
//	     of its source, or was refused with its key
//	P30  a requester approved their own request, or an approval yielded two tokens or survived a
//	     restore, or its first collection was refused
//
// Further promises have names:
//
//	lock      a locked token was served, or a token was refused for a lock that was not in force
//	entity    two logins of one person got different entities
//	disabled  a token of a disabled entity or a descendant was served, or one of an enabled was refused
//	rotation  an ended key was accepted, or a working key or a repeated rotation was refused
//	stale     a stale read missed a revocation, a lock or a version of a secret that is older than
//	          max_stale_age, or a read at a local listener missed a write through its node
//	region    a local listener called itself healthy after max_stale_age without its link, or did
//	          not serve again after the return of the link
//	zones     a spare did not get the vote of a dead voter, or the distant node voted
//	repeat    a gateway's repeat of a paid check was refused without a cause
//	restore   a token outlived the restore of an earlier backup, or a restore never succeeded
//	lost      an acknowledged token is dead without a cause
//	intent    an outside user of the plugin has neither a lease nor a listed intent, or one request made two
//	leftover  an outside user that got a lease has outlasted the revocation of its token
//	serial    two certificates have one serial number
//	lin       no order of a tree's operations explains the answers (porcupine)
//	kv        no order of the operations on a group of secrets, with the restores, explains the
//	          answers (porcupine); a folder that was moved in part is such a case
//
// The section Items has the remaining promises.
//
// # Clocks and restores
//
// While the clocks of a majority are ahead, the cluster's time may leap to their reading. A token that
// lives then may end earlier by that much, and by no more. No other shift of clocks excuses anything.
//
// A restore undoes the creations since its backup. It keeps the locks, and the revocations, uses and
// renewals of the backup's tokens. The rules about tokens therefore apply to each branch of a
// history: a sequence of operations without the undone ones. A restore that revives a token or a use
// breaks P1 or P3, and one that brings back too little loses tokens or uses.
//
// A creation that overlaps the save or the restore may go either way, and nodes may answer with
// errors during the restore itself. A check that is repeated across a restore may be charged again.
//
// # Items
//
// Clients take one item after the other through its life, and keep trying earlier ones. One model
// (item.go) checks them all: every node accepts an item from its issue to its end, within its rules
// and its uses, and refuses it otherwise. No item is created twice. A new item needs a
// history.Topic, a function that plays one round, and its lines in item_cases.go.
//
// The list has each promise, its items, and what must be true of them:
//   - delegation: a narrowed token with an orphan, a child and a batch token. None is admitted
//     outside of the inline rules or the depth, and all stop when their creator is disabled.
//   - import: keys that are sent to all nodes at once. One request creates them. Each works on
//     every node until its revocation, and no further import revives it.
//   - mfa: a passcode that is shown to all nodes at once, in one step and in two. It counts at most
//     once, also through a restore. No login gets a token without it.
//   - seal: secrets, while the seal key is rotated every five seconds. Each stays readable on every
//     node through rotations, restarts and the restores of later backups.
//   - transit: ciphertexts that are made while all nodes rotate their key. Each decrypts on every
//     node, also after the restore of an earlier backup.
//   - retained: a transit key whose mount is disabled, and brought back without the archive. It
//     decrypts on every node, also after restarts and the restores of later backups.
//   - certificate: X.509 and SSH certificates that all nodes issue at once, while their issuer is
//     rotated. Each is good on every node until the revocation of its serial, and never afterwards:
//     in OCSP, at cert/SERIAL, and in the CRL or the KRL. No restore changes that.
//   - P18: the same with revoke_with_token. None is good after the revocation of its token or of
//     that token's parent. When one node has it in the CRL or the KRL, all have it, and at the end
//     of the run it must be there.
//   - P22: the tokens, secret ID and certificate of a thief who goes on during the incident. No
//     node accepts one while it is contained or ended, and all do after a release. Another login of
//     the account and a spared branch keep working. With sick spells, whose nodes have an audit
//     device, the report has exactly the secrets that were read.
//   - P23: a bound token, the result of its exchange, and a child and a batch token of that. All
//     nodes accept them with their key until the first is revoked. None accepts or exchanges one
//     without a certificate or with another key.
//   - P25: the administrators of new namespaces, beside a neighbor with equal names. None is
//     accepted in another namespace. No node accepts one after a lock or a deletion, and all do
//     after an unlock. A lock outlasts the restore of a backup without it.
//   - P30: access requests, which their requester tries to approve first. After the approval, all
//     nodes race to collect the token. At most one gets it, and none does after a restore.
//   - code: authorization codes, for which all nodes race. At most one gets a token, and none does
//     after a restore. The first redemption succeeds within the code's minute.
//   - consent: the tokens of a sign-in and of a consent. Every node accepts them at userinfo and for
//     their resource until their login is revoked, and at no other entrance.
//   - serial: all of these certificates, and the roots of the rotations. No serial number occurs
//     twice.
//   - backup: scheduled backups to an S3 server that at times fails, loses uploads or changes
//     downloads. Each backup that is reported as stored is intact, until the retention deletes it.
//   - archive: random moments with the state hash that the nodes had, while the store of the
//     archive is down at times. At the end, -moments of them are restored from the archive, and
//     each has that hash. A moment that a restore of a backup has cut off in an outage is refused,
//     and does not count.
//   - P21: a tree that is revoked by mistake, and the undo of that request. The tree works again on
//     every node. A token that was revoked on purpose in between stays away, and one that was
//     created in between stays.
//   - adoption: tokens, passwords and secret IDs of an old server that is away at times. An adopted
//     one works without the old server, and gains no uses. One that has ended in the cluster is
//     never adopted again.
//   - once: single-use secrets of the test plugin, which all nodes read. Each works once, also
//     through restores.
//   - intent, leftover: the users that this plugin makes in its outside system. Each has a lease or
//     a listed intent, and no request makes two. No leased user outlasts its token by 150 s.
//
// The plugin's mount may answer 503 for 10 s after a fault or a restore. Earlier releases run
// without it.
//
// # Sick spells
//
// Four times a second, each node gets a write with a read, and a health check. Once a second it
// gets a read alone. These probes and the autopilot's state decide P20. P10 still forbids any error
// in a healthy majority, except at the two ends of a cut link.
//   - A node of a healthy majority, and one end of a cut link: it serves within 5 s, unless a
//     further fault or a restore begins.
//   - The speed of a healthy node in a spell: from 5 s after each change, every median of 16 probes
//     is under three times the median between the spells, or less than 40 ms above it. A leader
//     that costs less does not count as slow (docs/cluster.md). The health checks are a control for
//     a busy test machine: the normal median grows by the same factor as theirs, up to three. The
//     last 3 s of a restore do not count, nor does a restore through the sick node.
//   - A majority that can talk and write: its healthy nodes serve within 15 s. If it needs a node
//     with little processor time or packet loss, they have 30 s, the time limit of a request. With
//     syncs of 2 s they also have 30 s, and 24 s more for each restore in that time, up to 60 s.
//     Those are the syncs that the manual counts (docs/cluster.md). Syncs of 8 s exceed what the
//     manual promises.
//   - sys/health: it fails at a node that has served nothing for 10 s, and succeeds at one that has
//     been in a healthy majority for 10 s. A node that has reported an outage and recovers gets
//     10 s again if it is interrupted within 5 s: by a restore, a fault of the leader, or a fault
//     that cuts the node off.
//   - The failure tolerance: it counts no node that has served no probe for 15 s. A client's
//     consistent read counts as a probe if the node is interrupted within 5 s after it.
//
// A run with spells fails if it has not judged the service, the speed, the health and the
// tolerance.
//
// # Zones and a distant region
//
// The failure tolerance may count only voters. The distant node has its own normal speed. If it is
// cut off during a restore or up to 3 s after one, its 10 s for sys/health count from the cut.
//   - stale: a local answer misses no write that is older than max_stale_age, and none that went
//     through its node. No read is served once a cut has lasted that long.
//   - lost, lin, P1, P2, P12: refusals, uses and budgets are as exact as at any listener.
//   - region: the listener's health check fails once a cut has lasted for max_stale_age. It serves
//     within 15 s after the link returns.
//   - zones: a dead voter's spare votes within 7 s, if it belongs to a healthy majority: the
//     autopilot's threshold of 3 s, and 4 s more. A new leader gets the 7 s anew. With elections or
//     further faults, the limit is 15 s from the death. The distant node never votes.
package check
