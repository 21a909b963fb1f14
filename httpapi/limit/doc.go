// Package limit bounds the load that clients put on a node: requests in progress, memory for
// request bodies, attempts per second, and the windows of rate limit quotas. Every limit is shared
// fairly, so that one client cannot exhaust it for the others: between client networks before the
// caller is known, and between the holders of tokens afterwards (see Share).
package limit
