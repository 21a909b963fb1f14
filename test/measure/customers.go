package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/test/grovetest"
)

const keysPerCustomer = 10

// measureCustomers imports the keys of many customers. It compares their checks with those of keys that
// have a budget each, and then times the lists and the pages.
func measureCustomers(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	const plenty = 1_000_000_000
	if err := errors.Join(
		writeAsRoot(ctx, c, "sys/grove/plans/pro", map[string]any{"requests": plenty, "rate": plenty, "rate_interval": "1h"}),
		writeKeyRole(ctx, c, "customers", map[string]any{"key_plan": "pro"}),
		writeKeyRole(ctx, c, "keys", map[string]any{"token_budget_requests": plenty}),
	); err != nil {
		return nil, err
	}
	if _, err := l.importKeys(ctx, c, "customers", keysPerCustomer); err != nil {
		return nil, err
	}
	single, err := createKeyUsers(ctx, c, false)
	if err != nil {
		return nil, err
	}
	var rates [2]samples
	for turn := range 2 * l.rounds {
		i := (turn + turn/2) % 2 // no kind is always the first
		rate, err := []*userCluster{single, l.importedUsers(c)}[i].rate(ctx, checkFolder, l.duration)
		if err != nil {
			return nil, err
		}
		rates[i].add(rate)
	}
	t := &table{
		header:  []string{fmt.Sprintf("3 nodes, %s customers", count(l.size/keysPerCustomer)), "measured"},
		caption: l.roundsCaption(),
	}
	t.add("checks per second with a budget for each key", medianWithRange(rates[0]))
	t.add("checks per second with the budget of a customer", medianWithRange(rates[1]))
	t.add("ratio", ratio(rates[1], rates[0]))
	return t, l.timeCustomerLists(ctx, c, t)
}

// timeCustomerLists exhausts the customers that have sent requests, and adds the times of commands to t.
func (l *lab) timeCustomerLists(ctx context.Context, c *grovetest.Cluster, t *table) error {
	if err := writeAsRoot(ctx, c, "sys/grove/plans/pro", map[string]any{"requests": 1}); err != nil {
		return err
	}
	for _, args := range [][2]string{{"list", "-exhausted"}, {"list", "-sort=-used_percent"}, {"usage", "-csv"}} {
		var times samples
		for range l.rounds {
			ms, err := timed(func() error {
				_, err := output(l.client(ctx, targetOf(c), "customer", args[0], args[1]))
				return err
			})
			if err != nil {
				return err
			}
			times.add(ms)
		}
		t.add(fmt.Sprintf("`grove customer %s %s`", args[0], args[1]), millis(times.median()))
	}
	return l.timeCustomerPages(ctx, c, t)
}

// timeCustomerPages adds the times that the server needs for the pages below "API keys" to t.
func (l *lab) timeCustomerPages(ctx context.Context, c *grovetest.Cluster, t *table) error {
	for _, p := range []struct{ name, address, text string }{
		{"the page **API keys**", "/ui/api-keys", count(l.size/keysPerCustomer) + " customers"},
		{"its list of exhausted customers", "/ui/api-keys?state=exhausted", "badge danger"},
		{"the page of a customer, with its keys", "/ui/api-keys/customer?name=7", ">key-70<"},
	} {
		var times samples
		for range l.rounds {
			ms, err := timed(func() error { return fetchPage(ctx, c, p.address, p.text) })
			if err != nil {
				return err
			}
			times.add(ms)
		}
		t.add(p.name, millis(times.median()))
	}
	return nil
}

// fetchPage reads a page as root, and requires that it contains a text.
func fetchPage(ctx context.Context, c *grovetest.Cluster, address, text string) error {
	rq, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Nodes[0].URL+address, nil)
	if err != nil {
		return err
	}
	rq.AddCookie(&http.Cookie{
		Name: "grove_session", Value: base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"id":%q}`, c.Root)),
	})
	rs, err := http.DefaultClient.Do(rq)
	if err != nil {
		return err
	}
	defer rs.Body.Close()
	page, err := io.ReadAll(rs.Body)
	if err == nil && !strings.Contains(string(page), text) {
		return fmt.Errorf("the page %s has the status %d and lacks the text %q", address, rs.StatusCode, text)
	}
	return err
}
