// Package restore takes a state back in time. It runs on private machines, never on a replica, and its
// result travels as a snapshot. Commands, areas and engines declare what survives.
//
//	way back    earlier state                        driver
//	snapshot    its rows                             Merge, with a Rewind that has no log
//	moment      a copy, with what holds of the log   Rewind, then Merge
//	promotion   the end of the archive               Merge, with only the site of the present
//	recovery    as for a moment                      Rewind, then a command with one object
//	undo        as before a request                  Rewind, then the steps of package undo
//
// The versions of stored entries are log indexes. If a snapshot comes from a longer log, they are lowered
// to the present index; raising the index instead would make replicas skip the entries in between.
//
// # Decisions
//
// A restore to a moment replays the later log on a second machine, and applies its revocations to
// both machines (rewind.go). A comparison of states could not tell the mistake from a later
// revocation.
//
// The restore of a snapshot has only that comparison (ended_credentials.go). So it keeps every end of a
// credential, or none if the operator asks for that, and lets all other deletions go back.
//
// A restore keeps the keys of transit and PKI, which are stored below "kept/"
// (core/restore_kept_storage.go). The loss of a key version would lose data outside of Grove and
// reuse the version's number. Refusing such a restore would fail in an emergency.
package restore
