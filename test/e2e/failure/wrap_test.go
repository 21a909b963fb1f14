package failure

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/sample"
)

var (
	wrapTokens = flag.Int("wrap.tokens", sample.Size(1000, 5), "wrapped answers that 32 clients want at once")
	wrapKept   = flag.Int("wrap.kept", 60, "wrapped answers of each pair of clients that go through killed leaders")
	wrapKills  = flag.Int("wrap.kills", 3, "how often the leader is killed")
)

const (
	unwrappers = 32
	wrapPairs  = 4
)

// wrap wraps a number through nd, and returns the wrapping token.
func (c *cluster) wrap(nd *grovetest.Node, n int) (string, error) {
	a, err := sendWithKey(nd, c.Root, "POST", "sys/wrapping/wrap", fmt.Sprintf(`{"n":%d}`, n), fmt.Sprint("wrap-", n), 0, "X-Vault-Wrap-TTL", "10m")
	if err != nil || a.Status != 200 {
		return "", fmt.Errorf("wrapping: %v %d %s", err, a.Status, a.Raw)
	}
	return a.Text("wrap_info", "token"), nil
}

// TestOneOf32Unwraps lets 32 clients on three nodes unwrap one token after the other at the same
// moment, half of them with the wrapping token as their own: exactly one gets the answer, and all
// others are told that there is none.
func TestOneOf32Unwraps(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	started := time.Now()
	for i := range *wrapTokens {
		w, err := c.wrap(c.Nodes[i%3], i)
		if err != nil {
			t.Fatal(err)
		}
		var won, lost atomic.Int64
		var wg sync.WaitGroup
		gate := make(chan struct{})
		for n := range unwrappers {
			wg.Go(func() {
				as, body := c.Root, map[string]any{"token": w}
				if n%2 == 0 {
					as, body = w, nil
				}
				<-gate
				a, err := e2etest.Call(c.Nodes[n%3], "POST", "sys/wrapping/unwrap", as, body)
				switch {
				case err == nil && a.Status == 200 && strings.Contains(a.Raw, fmt.Sprintf(`"data":{"n":%d}`, i)):
					won.Add(1)
				case err == nil && a.Status == 400 && strings.Contains(a.Raw, "wrapping token is not valid or does not exist"):
					lost.Add(1)
				default:
					t.Errorf("token %d: %v %d %s", i, err, a.Status, a.Raw)
				}
			})
		}
		close(gate)
		wg.Wait()
		if won.Load() != 1 || lost.Load() != unwrappers-1 {
			t.Fatalf("token %d: %d clients got the answer, %d did not, want 1 and %d", i, won.Load(), lost.Load(), unwrappers-1)
		}
	}
	t.Logf("%d tokens, %d clients each, %s", *wrapTokens, unwrappers, time.Since(started).Round(time.Second))
}

// TestWrappedThroughKilledLeaders lets two clients race to unwrap each response, while connections
// are cut and the leader is killed. With retries under an Idempotency-Key, exactly one client gets
// each response.
func TestWrappedThroughKilledLeaders(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	var done atomic.Int64
	var wg sync.WaitGroup
	for p := range wrapPairs {
		wg.Go(func() {
			for i := range *wrapKept {
				if err := c.contend(fmt.Sprintf("%d-%d", p, i)); err != nil {
					t.Error(err)
				}
				done.Add(1)
			}
		})
	}
	c.KillLeaders(*wrapKills, &done, wrapPairs**wrapKept)
	wg.Wait()
	t.Logf("%d answers, %d leaders killed", done.Load(), *wrapKills)
}

// contend wraps an answer, and has two clients unwrap it.
func (c *cluster) contend(name string) error {
	w := c.sendAndReplay(rand.IntN(3), c.Root, "POST", "sys/wrapping/wrap", fmt.Sprintf(`{"name":%q}`, name), name, "X-Vault-Wrap-TTL", "10m").Text("wrap_info", "token")
	if w == "" {
		return fmt.Errorf("%s: not wrapped", name)
	}
	var got [2]keyedResponse
	var wg sync.WaitGroup
	for i := range got {
		wg.Go(func() {
			as, body, key := c.Root, fmt.Sprintf(`{"token":%q}`, w), fmt.Sprint(name, "-", i)
			if i == 1 {
				as, body = w, ""
			}
			at := rand.IntN(3)
			sendWithKey(c.Nodes[at], as, "POST", "sys/wrapping/unwrap", body, key, time.Duration(1+rand.IntN(4000))*time.Microsecond)
			got[i] = c.retryUntilAnswered(at+1, as, "POST", "sys/wrapping/unwrap", body, key)
			if again := c.retryUntilAnswered(at+2, as, "POST", "sys/wrapping/unwrap", body, key); again.Status != got[i].Status || again.Raw != got[i].Raw {
				c.T.Errorf("%s: answered %d %s\nand again %d %s", name, got[i].Status, got[i].Raw, again.Status, again.Raw)
			}
		})
	}
	wg.Wait()
	for i, a := range got {
		if other := got[1-i]; a.Status == 200 && other.Status == 400 && strings.Contains(a.Raw, fmt.Sprintf(`"data":{"name":%q}`, name)) {
			return nil
		}
	}
	return fmt.Errorf("%s: answered %d %s and %d %s, want the answer for one of the two", name, got[0].Status, got[0].Raw, got[1].Status, got[1].Raw)
}

// TestPublicClientUnwraps: the reference's own client wraps on one node and unwraps on another, by
// each of its ways.
func TestPublicClientUnwraps(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	at := func(n int, token string) *api.Client { return e2etest.VaultClient(t, c.Nodes[n].URL, token) }
	giver := at(0, c.Root)
	giver.SetWrappingLookupFunc(func(_, path string) string {
		if path == "auth/token/create" {
			return "3m"
		}
		return ""
	})
	for name, unwrap := range map[string]func(w string) (*api.Secret, error){
		"as another":           func(w string) (*api.Secret, error) { return at(1, c.Root).Logical().Unwrap(w) },
		"with the token alone": func(w string) (*api.Secret, error) { return at(2, w).Logical().Unwrap("") },
		"as nobody":            func(w string) (*api.Secret, error) { return at(1, "").Logical().Unwrap(w) },
	} {
		s, err := giver.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}})
		if err != nil || s.WrapInfo == nil || s.WrapInfo.TTL != 180 || s.WrapInfo.CreationPath != "auth/token/create" || s.WrapInfo.CreationTime.IsZero() {
			t.Fatalf("%s: wrapped: %+v, %v", name, s, err)
		}
		u, err := unwrap(s.WrapInfo.Token)
		if err != nil || u == nil || u.Auth == nil || u.Auth.Accessor != s.WrapInfo.WrappedAccessor {
			t.Fatalf("%s: unwrapped: %+v, %v", name, u, err)
		}
		if _, err := at(2, u.Auth.ClientToken).Auth().Token().LookupSelf(); err != nil {
			t.Errorf("%s: the token that was unwrapped: %v", name, err)
		}
		if again, err := unwrap(s.WrapInfo.Token); err == nil {
			t.Errorf("%s: unwrapped twice: %+v", name, again)
		}
	}
}
