// Package limit bounds the load that clients put on a node: requests in progress, memory for
// request bodies, attempts per second, and the windows of rate limit quotas. Every limit is shared
// fairly between client networks, so that one client cannot exhaust it for the others.
package limit
