// Package slow tests docs/slow-requests.md on real clusters. It plants each cause of slow requests, and follows a
// trace from a follower to the leader.
package slow
