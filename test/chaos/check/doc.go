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
// One model checks the items of all topics. An item was refused while it was valid, or accepted
// beyond its rules, its uses or its end, or created twice:
//
//	delegation  a narrowed token or one of its descendants; they end when their creator is disabled
//	import      the keys of an import
//	mfa         a passcode, or a login without one
//	seal        a secret, through rotations of the seal key
//	transit     a ciphertext, through rotations of its key and through all restores
//	certificate the status of a certificate, through rotations of its issuer and through all restores
//	backup      a backup that the cluster has reported as stored in S3
//	once        a single-use secret of a plugin, through all restores
//	adoption    a token, a password or a secret ID of the old server
//
// While the clocks of a majority are ahead, the cluster's time may leap to their reading. A token that
// lives then may end earlier by that much, and by no more. No other shift of clocks excuses anything.
//
// A restore undoes the operations since its backup, except those on locks. The rules about tokens
// therefore apply to each branch of a history: a sequence of operations without the undone ones.
// A restore that brings back too much breaks P1 or P3, and one that brings back too little loses
// tokens or uses.
package check
