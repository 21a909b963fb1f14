// Package restore takes a state back in time. It runs on private machines, never on a replica, and its
// result travels as a snapshot. Commands, areas and engines declare what survives.
//
//	way back    earlier state                        driver
//	snapshot    its rows                             Merge
//	moment      a copy, with what holds of the log   Rewind, then Merge
//	promotion   the end of the archive               Merge, with only the site of the present
//	recovery    as for a moment                      Rewind, then a command with one object
//	undo        as before a request                  Rewind, then the steps of package undo
//
// The versions of stored entries are log indexes. If a snapshot comes from a longer log, they are lowered
// to the present index; raising the index instead would make replicas skip the entries in between.
package restore
