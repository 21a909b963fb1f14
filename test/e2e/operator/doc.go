// Package operator explores an operator's steps on a cluster of real processes.
//
// A seed founds a cluster and plays a sequence of steps. The steps move, clone, remove, replace and
// add nodes, also while others are down, or make a mistake with a machine and correct it.
//
// The explorer sees only what an operator sees: processes, files and the API. It therefore runs any server
// binary, but shifts clocks only in one with the build tag chaos.
//
//	steps_test.go      the table of all steps; the files *_steps_test.go play them
//	model_test.go      what the operator knows about the machines, and what follows from it
//	checks_test.go     what must be true after each step
//	time_test.go       what must be true of deadlines and of the times in answers
//	ledger_test.go     the acknowledged writes, and the client that makes them during the steps
//	backups_test.go    the schedule of a seed, and what must be true of its backups
//	findings_test.go   what diagnose and the status of the seals report
//	keys_test.go       the seal or cluster key of a machine, and its unsealing
//	machine_test.go    one process with its configuration
//	host_test.go       the server binary, and the user that runs it
//	files_test.go      the contents of a data directory
//	address_test.go    the loopback addresses of a seed
//
// # A run
//
// scripts/explore-operator plays 40 random sequences of 16 steps, each on its own cluster of one to
// five processes on loopback. A client creates and revokes tokens meanwhile, which live for two
// hours, for 30 days or for ever. Stopped nodes stay down during later steps, at times so many that
// no quorum runs. CI plays three short sequences.
//
// Half of the clusters have a static seal, a quarter have unseal keys as their seal, and the others
// have only a cluster key file. Each cluster saves a snapshot in a shared folder every two seconds,
// and keeps three to six.
//
// As root, the explorer runs the nodes as the user 65534. Without root, it reports that as a
// skipped test, leaves out the run as root, and denies access to files by their modes. It shifts
// the clocks of single processes through the build tag "chaos", and never changes the clock of the
// machine.
//
// # Steps
//
//   - Addresses: the operator moves a node to a new address or to another's, changes cluster_addr
//     between IP address and name, lets nodes exchange their addresses, and gives all new ones.
//   - Voters: the operator stops, starts, adds, removes, demotes and promotes nodes, terminates one
//     with leave_on_terminate, and stops one that has a spare in its redundancy zone.
//   - Replacements: the operator starts an empty machine with the old node_id or a new one, at the
//     old address or a new one, and replaces all machines (docs/cluster.md) by three new ones, at
//     times with "remove-peer" only after the last stop.
//   - Freezes: the operator freezes a follower or the leader for up to 18 s. Clients give up
//     updates and deletions there, repeat them at other members, and then write later values.
//   - Copies: the operator starts clones and empty namesakes of running members, restarts those
//     members, and later lets a copy take a member's place.
//   - Clusters: the operator sends "init" to all nodes at once or too early after a lost volume,
//     and points retry_join at a foreign cluster.
//   - Files: the operator runs nodes once as root, gives some of their files to root, applies
//     fsGroup, leaves foreign files in the data directory, and starts a second process there.
//   - Volumes: the operator mounts a volume after the start and sends "init", and lets nodes rejoin
//     without their volumes, which return later in turn or at once.
//   - Power and clocks: the operator kills all processes at once, and steps one clock, most or all
//     by five minutes to 50 years, ahead or back. The step and its correction each happen while the
//     nodes run or while they are off. Some clusters are founded with wrong clocks.
//   - Outages: the operator keeps all nodes off for a weekend, and returns them one by one. One
//     clock of the first quorum is wrong by 4 to 45 s.
//   - Keys: the operator restarts nodes with a wrong or missing key or with another environment's
//     seal, rotates a static key on some nodes and then finishes or takes that back, admits a node
//     with another key, regenerates a key file, and rekeys while a node is down.
//   - Backups: the operator writes the schedule or enables the archive again with an omitted or
//     misspelled retention, unmounts the backup folder and then mounts it or accepts the new one,
//     and rolls all disks back behind the archive.
//
// # What must be true
//
// Each item has a situation, and then what the explorer requires in it:
//   - Always: no member and no waiting copy exits, and none with data calls itself uninitialized.
//     No waiting copy is healthy.
//   - A majority of the voters runs with its data: every running member serves within 30 s. The
//     leader then lists exactly the members, and each running one has its address, and a vote
//     unless it is demoted.
//   - After each step: every serving member accepts every acknowledged token, unless the clocks of
//     a majority of all voters have been ahead by the rest of its life. No process accepts a
//     revoked or expired one, not even a copy or a removed node. Every foreign file is still there.
//     Each deleted backup has as many newer ones as the schedule keeps.
//   - A change would leave no majority that answers: it is refused with the names of the silent
//     voters, and changes nothing. Every other change succeeds.
//   - A node joins while a voter is silent: it takes that voter's vote.
//   - All machines are replaced: the new ones serve, also before a late "remove-peer". In the end
//     they survive the stop of any one of them.
//   - A frozen node wakes: no write that was given up there replaces a later one, and the node
//     accepts no token that was revoked meanwhile.
//   - "init" has founded a second cluster: that node is unhealthy within 30 s after the older
//     cluster serves, and gives a reason.
//   - A node may not read some of its files: it stops, names them all, and deletes nothing.
//   - The path of a node begins to lead elsewhere: it stops, and has written nothing there.
//   - Superseded volumes leave no quorum: health names the recovery. The cluster serves again with
//     the directories of the successors.
//   - Clocks are wrong: every running member writes, and a token of three seconds ends. Tokens may
//     get 503.
//   - Clocks were corrected: within 30 s, answers and a new certificate carry the real time. A new
//     token of three seconds ends on time, within 1.5 s.
//   - The power was off for longer than a token lives: no member accepts that token.
//   - Nodes return with clocks that differ: the first quorum issues tokens, and each loses at most
//     the difference of the clocks.
//   - A member lacks the key of its seal: it stops or stays sealed. Without its cluster key, it
//     serves.
//   - A member has run with another seal: its log says so, and it serves again with its former
//     configuration and the unseal keys.
//   - The seals of members differ: diagnose and "seal-status" name such a member.
//   - A member's key file no longer opens its keys: "rotate-seal-key" is refused, and a rekey
//     succeeds.
//   - A retention is omitted or misspelled: the request is refused, or the retention stays.
//   - The backup folder is gone or empty: backups go on, and the status, diagnose and the metric of
//     the alert report the folder.
//   - The archive has writes that the cluster lacks: the cluster refuses clients. It makes and
//     deletes at most one backup, which it may have begun before it has noticed.
//   - A slip with a key or a backup was corrected: the cluster serves, and the findings clear. A
//     new cluster restores the newest backup and reads a secret in it, with only the static seal or
//     else with the unseal keys. It accepts every earlier token, and none that was revoked.
//
// # Reading a failure
//
// A failure prints its steps and the command that repeats the seed, and keeps the logs and data
// directories. A seed repeats the random choices, but elections and the autopilot can lead it to
// other steps. `-binary FILE` tests another server, such as an earlier release. -only selects
// steps, and -parallel sets how many seeds run at once. With `-duration 40m`, new seeds begin for
// that long. A run of a single seed prints its steps even if it passes.
//
// # Adding a step
//
// A new step needs a function, and a line in steps_test.go that says when it is possible. Write its
// expectation from the manual.
//
// # Limits
//
// The explorer has no partitions, no TLS on the API, no remote key service and no S3. One unseal
// key is a whole set, and cleanup_dead_servers stays off. A rename or a link stands for a mount,
// and SIGKILL for a power cut, so no unsynced write is lost. A step corrects its wrong clock,
// owner, volume, key or folder before the next one begins.
package operator
