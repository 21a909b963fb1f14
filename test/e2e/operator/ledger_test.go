package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// ledger makes writes, and remembers those that were acknowledged. It is safe for concurrent use.
type ledger struct {
	// client is held by the client while it writes, and by a step during which it must not write.
	client sync.Mutex

	mu        sync.Mutex
	addresses []address // of the members, for the client
	issued    []issuedToken
	ended     []string // revoked, or seen expired
	// leap is how far the cluster's time may leap ahead during the present step.
	leap time.Duration
}

// issuedToken is an acknowledged token that was not seen to end.
type issuedToken struct {
	secret string
	// earliestEnd is its deadline less all leaps that were possible in its life; zero if it has no deadline.
	earliestEnd time.Time
}

func (t *issuedToken) age(d time.Duration) {
	if !t.earliestEnd.IsZero() {
		t.earliestEnd = t.earliestEnd.Add(-d)
	}
}

// mustWork reports whether the token outlasts the checks that begin now.
func (t issuedToken) mustWork() bool {
	return t.earliestEnd.IsZero() || time.Until(t.earliestEnd) > 10*time.Minute
}

// lifetimes are the TTLs of the tokens. Those without one outlast every leap.
var lifetimes = []time.Duration{2 * time.Hour, 30 * day, 0}

// beginLeap allows the cluster's time to leap ahead by up to d, once, until endLeap.
func (l *ledger) beginLeap(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leap = max(d, 0)
	for i := range l.issued {
		l.issued[i].age(l.leap)
	}
}

func (l *ledger) endLeap() { l.beginLeap(0) }

func (l *ledger) possibleLeap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leap
}

func (l *ledger) useAddresses(all []address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addresses = all
}

// create creates a token at a.
func (l *ledger) create(a address, root string) grovetest.Response {
	token, body := issuedToken{}, map[string]any{"policies": "root"}
	if ttl := lifetimes[rand.IntN(len(lifetimes))]; ttl > 0 {
		token.earliestEnd, body = time.Now().Add(ttl), map[string]any{"policies": "default", "ttl": ttl.String()}
	}
	leap := l.possibleLeap()
	response := a.call(requestTimeout, http.MethodPost, "auth/token/create", root, body)
	if response.Status == http.StatusOK {
		l.mu.Lock()
		defer l.mu.Unlock()
		token.secret = response.Text("auth", "client_token")
		token.age(max(leap, l.leap))
		l.issued = append(l.issued, token)
	}
	return response
}

// has reports whether a token has not ended, and no revocation of it has begun.
func (l *ledger) has(secret string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.issued, func(t issuedToken) bool { return t.secret == secret })
}

// markEnded records that a token must never work again.
func (l *ledger) markEnded(secret string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.issued = slices.DeleteFunc(l.issued, func(t issuedToken) bool { return t.secret == secret })
	l.ended = append(l.ended, secret)
}

// revokeOldest revokes the token that most copies of a data directory know. Without an acknowledgement,
// the token may work or not, so the ledger drops it.
func (l *ledger) revokeOldest(a address, root string) {
	l.mu.Lock()
	if len(l.issued) == 0 {
		l.mu.Unlock()
		return
	}
	token := l.issued[0].secret
	l.issued = l.issued[1:]
	l.mu.Unlock()
	response := a.call(requestTimeout, http.MethodPost, "auth/token/revoke", root, map[string]any{"token": token})
	if response.Status == http.StatusNoContent {
		l.markEnded(token)
	}
}

// startClient creates and revokes tokens at random members until stop is called.
func (l *ledger) startClient(root string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var client sync.WaitGroup
	client.Go(func() {
		for ctx.Err() == nil {
			l.mu.Lock()
			a := l.addresses[rand.IntN(len(l.addresses))]
			l.mu.Unlock()
			l.client.Lock()
			if l.create(a, root).Status == http.StatusOK && rand.IntN(3) == 0 {
				l.revokeOldest(a, root)
			}
			l.client.Unlock()
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	})
	return func() { cancel(); client.Wait() }
}

// tokens returns the tokens that must work, those that a leap may have ended, and those that must not work.
func (l *ledger) tokens() (valid, doubtful, ended []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.issued {
		if t.mustWork() {
			valid = append(valid, t.secret)
		} else {
			doubtful = append(doubtful, t.secret)
		}
	}
	return valid, doubtful, slices.Clone(l.ended)
}

func lookUp(m *machine, token string, timeout time.Duration) grovetest.Response {
	return m.addr.call(timeout, http.MethodGet, "auth/token/lookup-self", token, nil)
}

// describe returns the status of a response with its body, or with the reason if it is that of sys/health.
func describe(r grovetest.Response) string {
	if cause := r.Text("unhealthy_cause"); cause != "" {
		return fmt.Sprintf("%d %s: %s", r.Status, cause, r.Text("unhealthy_reason"))
	}
	return fmt.Sprintf("%d %s", r.Status, strings.TrimSpace(r.Raw))
}
