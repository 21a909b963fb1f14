// Package kv holds the secrets of one KV mount: their versions, metadata and settings.
//
// Contract: a Table is immutable. A write returns a new Table that shares all unchanged pages with
// the old one, so a snapshot or a reader needs no lock. Values arrive encrypted, and this package
// never sees a key; package httpapi/kvapi describes the encryption. Names are stored in clear.
//
// Each version is a row of its own, so a write costs the same for any length of the history. A mount
// of KV version 1 stores each secret as its version 1, which makes the upgrade to version 2 a
// change of one option. record.go draws the rows.
//
// # Decisions
//
// Rows lie in pages without pointers. The server collects garbage after every 96 MiB of allocations,
// and with one heap object for each row it would visit millions of objects each time.
package kv
