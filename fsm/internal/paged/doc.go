// Package paged is a persistent sorted map whose rows lie in pages without pointers. The garbage
// collector visits one object for each page, and does not read it.
//
// Contract: a copy of a Map is immutable. A write replaces the pages that it changes, and shares all
// others with earlier copies. The strings of a Row share the memory of its page, so a caller that keeps
// one for long must clone it.
package paged
