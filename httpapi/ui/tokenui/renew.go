package tokenui

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	renewalSample  = 5
	renewalBatch   = 500 // tokens that one request renews
	renewalWorkers = 16
)

// renewal is the action that moves the expiry of tokens. Each token needs a call of its own,
// because its role or login method decides about the new lifetime.
type renewal struct{}

func (renewal) verb() string { return "Renew" }

// listRenewable lists those tokens of a target that can be renewed. It parses the user's filter
// alone first, because a text with unmatched parentheses could escape the added conditions.
func listRenewable(c *page.Context, t target, q listQuery) (tokenList, error) {
	if !c.Can(needSearch) {
		return tokenList{}, page.Errorf(http.StatusForbidden, "%s", needSearch.Explain())
	}
	if _, err := filter.Parse(t.Filter.Text); err != nil {
		return tokenList{}, page.Errorf(http.StatusBadRequest, "%v", err)
	}
	q.Filter = "(" + t.Filter.Text + ") and renewable == true and expires is not empty"
	return listTokens(c, q)
}

func (renewal) dryRun(c *page.Context, t target) (*effect, error) {
	path, _ := t.tokenRoute(c, "renew")
	switch need := page.Need(path, "update"); {
	case !c.Can(need):
		return nil, page.Errorf(http.StatusForbidden, "%s", need.Explain())
	case t.Token != nil && t.Token.CanRenew():
		return &effect{Tokens: 1, Sample: []token{*t.Token}}, nil
	case t.Token != nil:
		return &effect{}, nil
	}
	list, err := listRenewable(c, t, listQuery{sort: "expires", limit: renewalSample})
	if err != nil {
		return nil, err
	}
	return &effect{Tokens: list.Count, Sample: list.Tokens}, nil
}

func (renewal) apply(c *page.Context, t target, expect *int) (err error) {
	var increment time.Duration
	if text := strings.TrimSpace(c.Form("increment")); text != "" {
		if increment, err = filter.ParseDuration(text); err != nil {
			return page.Errorf(http.StatusBadRequest, "The lifetime is not valid: %v.", err)
		}
	}
	if t.Token == nil {
		return renewBatch(c, t, increment, expect)
	}
	e, err := renewToken(c, t.Token, increment)
	if err != nil {
		return err
	}
	return c.RedirectWithFlash(t.BackURL(), "Renewed the token.", e.Warnings...)
}

func renewToken(c *page.Context, t *token, increment time.Duration) (*effect, error) {
	path, body := target{Token: t}.tokenRoute(c, "renew")
	body["increment"] = int64(increment.Seconds())
	return postForEffect(c, page.Path(path), body)
}

// renewalProgress is the state of a renewal by filter. The form carries it from batch to batch.
type renewalProgress struct {
	Target                         target
	Total, Renewed, Capped, Failed int
	Reasons                        counts // of the failures in this batch
	Increment, Next                string
	Stopped                        bool // Total is reached, but further tokens match
}

// renewBatch renews the next tokens of a filter. It starts with the newest, so that tokens that are
// created after the confirmation are never included.
func renewBatch(c *page.Context, t target, increment time.Duration, expect *int) error {
	list, err := listRenewable(c, t, listQuery{sort: "-created", limit: renewalBatch, after: c.Form("after")})
	switch {
	case err != nil:
		return err
	case expect != nil && *expect != list.Count:
		return errChanged
	}
	p := readProgress(c)
	p.Target, p.Next = t, list.Next
	if c.Form("after") == "" {
		p.Total = list.Count // differs only if the user has accepted any number
	}
	p.renewAll(c, p.limitToTotal(list.Tokens), increment)
	if p.Next == "" && !p.Stopped && p.Failed+p.Capped == 0 {
		return c.RedirectWithFlash(t.BackURL(), fmt.Sprintf("Renewed %s.", page.Count(p.Renewed, "token", "tokens")))
	}
	return c.Render(page.View{
		Template: "progress", Title: "Renew tokens", Data: p, Assets: []string{"tokens.css", "progress.js"},
	})
}

func readProgress(c *page.Context) *renewalProgress {
	number := func(name string) int {
		n, _ := strconv.Atoi(c.Form(name)) // the first batch has no counters
		return n
	}
	return &renewalProgress{
		Total: number("expect"), Renewed: number("renewed"), Capped: number("capped"), Failed: number("failed"),
		Reasons: counts{}, Increment: c.Form("increment"),
	}
}

// limitToTotal ends the renewal at the confirmed number. Each batch evaluates the filter again, and
// older tokens may have come to match it.
func (p *renewalProgress) limitToTotal(batch []token) []token {
	left := max(0, p.Total-p.Renewed-p.Failed)
	if len(batch) < left {
		return batch
	}
	p.Stopped, p.Next = len(batch) > left || p.Next != "", ""
	return batch[:left]
}

func (p *renewalProgress) renewAll(c *page.Context, tokens []token, increment time.Duration) {
	var workers sync.WaitGroup
	var mu sync.Mutex
	for first := range renewalWorkers {
		workers.Go(func() {
			for i := first; i < len(tokens); i += renewalWorkers {
				e, err := renewToken(c, &tokens[i], increment)
				mu.Lock()
				p.record(e, err)
				mu.Unlock()
			}
		})
	}
	workers.Wait()
}

func (p *renewalProgress) record(e *effect, err error) {
	if err != nil {
		p.Failed++
		p.Reasons[err.Error()]++
		return
	}
	p.Renewed++
	if len(e.Warnings) > 0 {
		p.Capped++
	}
}
