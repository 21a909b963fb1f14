package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// A window is a time in which a role of the old server may have issued a token for a use of a secret ID
// that Grove also counts. The windows of one role and one clock are disjoint. Each is stored like two
// accessors:
//
//	role | clock | end in hex => start
//	cutoffKey(barredCutoff, that key) => the time at which the window was recorded
const (
	clusterClock = "c"
	oldClock     = "o"
	barredCutoff = ":barred"
)

// windowMargin covers the time by which AdoptToken.issued may be too early.
const windowMargin = 10 * time.Second

// slowLogin is the most time that the old server takes to issue the token for a use that it has counted.
// It is Vault's default for max_request_duration.
const slowLogin = 90 * time.Second

func windowKey(prefix string, end token.Instant) string {
	return fmt.Sprintf("%s%016x", prefix, int64(max(end, 0)))
}

func isWindowKey(key token.Accessor) bool {
	return strings.HasPrefix(string(key), "@") && len(key) == len(windowKey(string(cutoffKey("", ""))+oldClock, 0))
}

// findWindow returns the key and the start of the first window that overlaps the time from start to end.
// The key is "" if there is none.
func (a *Adoptions) findWindow(prefix string, start, end token.Instant) (key string, from token.Instant) {
	a.deadlines.From(windowKey(prefix, start), func(k string, v token.Instant) bool {
		ofRole := strings.HasPrefix(k, prefix)
		if ofRole && v != 0 && v <= end {
			key, from = k, v
		}
		return ofRole && v == 0 // a barred accessor may look like a window
	})
	return key, from
}

// barWindow stores a window, and joins those that overlap it.
func (m *Machine) barWindow(prefix string, start, end token.Instant) {
	a, key := &m.adoptions, windowKey(prefix, end)
	for {
		other, from := a.findWindow(prefix, start, end)
		if other == "" {
			break
		}
		start, key = min(start, from), max(key, other)
		a.deadlines = a.deadlines.Delete(other).Delete(string(cutoffKey(barredCutoff, other)))
	}
	a.put(Adoption{Accessor: token.Accessor(key), Deadline: start})
	m.cutOff(barredCutoff, key)
	m.requireSweep() // these tokens may have children
}

// windowBarred returns the time at which the window of a token was recorded, and 0 for a token outside
// of all windows.
func (a *Adoptions) windowBarred(c *AdoptToken, issued token.Instant) (at token.Instant) {
	role := string(LoginRoleKey(c.Token.Path, c.Token.Meta["role_name"]))
	coarse, _ := a.findWindow(role+clusterClock, issued, issued.Add(windowMargin))
	precise, _ := a.findWindow(role+oldClock, c.IssueTime, c.IssueTime)
	for _, key := range []string{coarse, precise} {
		at = max(at, a.deadlines.At(string(cutoffKey(barredCutoff, key))))
	}
	return at
}
