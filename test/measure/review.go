package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/grovetest"
)

const tokensPerPerson = 100

// reviewedPath is a path with the number of the people and tokens that can read it.
type reviewedPath struct {
	name, path string
	readers    int
}

// measureReview times access reviews at three sizes, and the lookups of another client meanwhile.
func measureReview(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{
		"one node", "readers", "rows", "review", "for each token", "median lookup", "ratio to alone",
		"99th percentile", "longest lookup",
	}}
	for _, people := range []int{l.size / tokensPerPerson / 4, l.size / tokensPerPerson / 2, l.size / tokensPerPerson} {
		c, err := l.startCluster(ctx, l.grove, 1)
		if err != nil {
			return nil, err
		}
		paths, err := addPeopleWithTokens(ctx, c, people)
		if err != nil {
			return nil, err
		}
		if err := l.addReviewRows(ctx, t, c, people, paths); err != nil {
			return nil, err
		}
		l.stopServers()
	}
	t.caption = fmt.Sprintf("Each review has listed exactly the expected number of people and tokens. "+
		"Its time is the median of %d rounds, and includes the client's decoding. The lookups alone ran for %s.",
		l.rounds, time.Duration(l.rounds)*l.duration)
	return t, nil
}

// addPeopleWithTokens restores a backup with entities in nested groups, and with their tokens.
func addPeopleWithTokens(ctx context.Context, c *grovetest.Cluster, people int) ([]reviewedPath, error) {
	users := &userCluster{Cluster: c}
	if err := users.prepare(ctx, `path "app/users/{{identity.entity.name}}/*" { capabilities = ["read"] }`); err != nil {
		return nil, err
	}
	if _, err := users.post(ctx, "auth/token/roles/people", object{}); err != nil { // only its tokens may name an entity
		return nil, err
	}
	created, err := users.post(ctx, "auth/token/create/people", object{"ttl": "24h", "policies": "folder"})
	if err != nil {
		return nil, err
	}
	m, err := downloadState(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, err := populate(m, people, 100); err != nil {
		return nil, err
	}
	model, _ := m.LookupAccessor(token.Accessor(created.Text("auth", "accessor")), m.Now(0))
	paths := []reviewedPath{
		{"one person's tokens", "app/users/" + userName(1) + "/a", tokensPerPerson},
		{"some groups", "app/shared/9/a", 0},
		{"everybody", "auth/token/lookup-self", people * (1 + tokensPerPerson)},
	}
	var owners []string
	for i := range people {
		e, _ := m.Identities().EntityByName(userName(i))
		owners = append(owners, e.ID.String())
		if slices.Contains(m.Identities().Policies(&e), groupPolicy(9)) {
			paths[1].readers += 1 + tokensPerPerson
		}
	}
	if _, err := addCopies(m, model, people*tokensPerPerson, owners...); err != nil {
		return nil, err
	}
	backup, err := backupOf(m)
	if err != nil {
		return nil, err
	}
	return paths, restoreLarge(ctx, c, backup, "identity/entity/name/"+userName(people-1))
}

// addReviewRows adds a row for the lookups alone, and one for the review of each path.
func (l *lab) addReviewRows(ctx context.Context, t *table, c *grovetest.Cluster, people int, paths []reviewedPath) error {
	tokens := people * tokensPerPerson
	size := count(people) + " people, " + count(tokens) + " tokens"
	var alone samples
	err := timeLookups(ctx, c, &alone, func() error { return sleep(ctx, time.Duration(l.rounds)*l.duration) })
	if err != nil {
		return err
	}
	t.add(size, "no review", "", "", "", millis(alone.median()), "", millis(alone.percentile(99)), millis(slices.Max(alone)))
	for _, p := range paths {
		var reviews, beside samples
		round := func() error {
			return timeLookups(ctx, c, &beside, func() error {
				ms, err := timed(func() error { return p.review(ctx, c) })
				reviews.add(ms)
				return err
			})
		}
		for range l.rounds {
			if err := l.profiled(ctx, targetOf(c), fmt.Sprintf("review-%d-%d", tokens, p.readers), round); err != nil {
				return err
			}
		}
		t.add(size, p.name, count(p.readers),
			millis(reviews.median()), fmt.Sprintf("%.1f µs", 1000*reviews.median()/float64(tokens)),
			millis(beside.median()), ratio(beside, alone), millis(beside.percentile(99)), millis(slices.Max(beside)))
	}
	return nil
}

// timeLookups sends lookups one at a time while f runs.
func timeLookups(ctx context.Context, c *grovetest.Cluster, times *samples, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	for {
		ms, err := timed(call{"GET", "auth/token/lookup-self", c.Root, nil}.sender(ctx, c.Nodes[0]))
		if err != nil {
			return errors.Join(err, <-done)
		}
		times.add(ms)
		select {
		case err := <-done:
			return err
		case <-time.After(probePause):
		}
	}
}

// review reads all pages, and fails unless they have each reader once.
func (p reviewedPath) review(ctx context.Context, c *grovetest.Cluster) error {
	rows, distinct := 0, map[string]bool{}
	url := c.Nodes[0].URL + "/v1/" + wire.AccessHoldersPath + "?capability=read&path=" + p.path + "&after="
	for after, more := "", true; more; more = after != "" {
		page, err := readReviewPage(ctx, url+after, c.Root)
		if err != nil {
			return err
		}
		for _, h := range page.Holders {
			if h.EntityID != "" {
				rows++
				distinct[h.ID] = true
			}
		}
		after = page.Next
	}
	if rows != p.readers || len(distinct) != p.readers {
		return fmt.Errorf("%s has %d rows of %d people and tokens, want %d", p.path, rows, len(distinct), p.readers)
	}
	return nil
}

func readReviewPage(ctx context.Context, url, id string) (*wire.AccessHolders, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Vault-Token", id)
	response, err := grovetest.Client.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("a page of the review has the status %s", response.Status)
	}
	var body struct{ Data wire.AccessHolders }
	return &body.Data, json.NewDecoder(response.Body).Decode(&body)
}
