package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// fullPercent is the part of the memory budget that measureFullMemory fills.
const fullPercent = 97

// measureFullMemory runs all work that builds a second state on full clusters in containers, under load: each
// kind alone, and each pair at the same node. It then undoes the deletion of nearly the whole state, and follows
// the advice of the refusal. The experiment fails if a node dies.
func measureFullMemory(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header: []string{"container, content, work", "outcome", "time", "largest node so far"},
		caption: fmt.Sprintf("3 nodes at %d %% of the memory budget, with 50 other requests a second. No node was killed.",
			fullPercent),
	}
	for _, setup := range []struct {
		mebibytes int
		content   string
	}{{512, "secrets"}, {512, "tokens"}, {4096, "secrets"}} {
		c := &fullCluster{lab: l, table: t, mebibytes: setup.mebibytes, content: setup.content}
		err := c.run(ctx)
		if l.stopServers(); err != nil {
			return nil, fmt.Errorf("%s: %w", c.trialName(""), err)
		}
	}
	return t, nil
}

// fullCluster is one cluster of measureFullMemory.
type fullCluster struct {
	*grovetest.Cluster
	lab        *lab
	table      *table
	containers *containers
	mebibytes  int
	content    string

	joiner *grovetest.Node // configured like the members, but not running
	backup string          // a snapshot of the full state
}

// fullWork prepares one kind of work, and returns the function that does it.
type fullWork struct {
	name    string
	prepare func(ctx context.Context, at *grovetest.Node) (func() error, error)
}

func (c *fullCluster) trialName(work string) string {
	return fmt.Sprintf("%dMiB/%s/%s", c.mebibytes, c.content, work)
}

func (c *fullCluster) isSelected(work string) bool {
	matches := func(part string) bool { return strings.Contains(c.trialName(work)+"/", part) }
	return len(c.lab.only) == 0 || slices.ContainsFunc(c.lab.only, matches)
}

// trials returns the selected kinds of work, first alone and then in pairs.
func (c *fullCluster) trials() (all [][]fullWork) {
	kinds := []fullWork{
		{"undo", c.prepareUndo}, {"recovery", c.prepareRecovery},
		{"drill", c.command("operator", "archive", "drill")}, {"check", c.command("operator", "check")},
		{"restore", c.command("operator", "raft", "snapshot", "restore", c.backup)},
		{"restore-moment", c.prepareRestoreMoment}, {"join", c.prepareJoin},
	}
	for _, w := range kinds {
		all = append(all, []fullWork{w})
	}
	for i, w := range kinds {
		for _, other := range kinds[i+1:] {
			all = append(all, []fullWork{w, other})
		}
	}
	return slices.DeleteFunc(all, func(trial []fullWork) bool { return !c.isSelected(nameOfTrial(trial)) })
}

func nameOfTrial(trial []fullWork) string {
	if len(trial) == 1 {
		return "alone/" + trial[0].name
	}
	return "pair/" + trial[0].name + "+" + trial[1].name
}

func (c *fullCluster) run(ctx context.Context) error {
	const largeUndo = "large-undo"
	c.backup = filepath.Join(c.lab.dir, "full.snap")
	if len(c.trials()) == 0 && !c.isSelected(largeUndo) {
		return nil
	}
	if err := c.start(ctx); err != nil {
		return err
	}
	if err := c.fill(ctx); err != nil {
		return err
	}
	if _, err := c.grove(ctx, c.Nodes[0], "operator", "raft", "snapshot", "save", c.backup); err != nil {
		return err
	}
	load := startPacedLoad(ctx, 20*time.Millisecond, otherRequests(slices.Clone(c.Nodes), c.Root), 0, 1, 2)
	defer load.finish(time.Now())
	for _, trial := range c.trials() {
		if err := c.record(ctx, nameOfTrial(trial), func() (string, error) { return c.runTrial(ctx, trial) }); err != nil {
			return err
		}
	}
	if !c.isSelected(largeUndo) {
		return nil
	}
	return c.record(ctx, largeUndo, func() (string, error) { return c.undoEverything(ctx) })
}

func (c *fullCluster) start(ctx context.Context) (err error) {
	dir := filepath.Join(c.lab.dir, fmt.Sprint(c.mebibytes, c.content))
	if c.containers, err = c.lab.newContainers(ctx, dir); err != nil {
		return err
	}
	if c.Cluster, err = grovetest.New(c.containers.binary, dir, 4, grovetest.Options{}); err != nil {
		return err
	}
	c.Nodes, c.joiner = c.Nodes[:3], c.Nodes[3]
	for _, n := range c.Nodes {
		if err := c.containers.start(n, c.mebibytes); err != nil {
			return err
		}
	}
	if err := c.Initialize(ctx); err != nil {
		return err
	}
	_, err = c.grove(ctx, c.Nodes[0], "operator", "archive", "enable", filepath.Join(dir, "archive"))
	return err
}

func (c *fullCluster) grove(ctx context.Context, at *grovetest.Node, args ...string) (string, error) {
	out, err := output(c.lab.client(ctx, target{addresses: []string{at.URL}, token: c.Root}, args...))
	return string(out), err
}

func (c *fullCluster) memory(ctx context.Context) (used, budget int64, err error) {
	r, err := c.Nodes[0].Call(ctx, http.MethodGet, "sys/grove/memory", c.Root, nil)
	var answer struct {
		Data struct {
			Used   int64 `json:"used_bytes"`
			Budget int64 `json:"budget_bytes"`
		}
	}
	err = cmp.Or(err, json.Unmarshal([]byte(r.Raw), &answer))
	return answer.Data.Used, answer.Data.Budget, err
}

// fill adds secrets to the mount "bulk", or tokens with the metadata team=bulk.
func (c *fullCluster) fill(ctx context.Context) error {
	if _, err := c.grove(ctx, c.Nodes[0], "secrets", "enable", "-path=bulk", "kv-v2"); err != nil {
		return err
	}
	add := func() error {
		value := make([]byte, 300_000)
		rand.Read(value) // never fails
		data := map[string]string{"value": base64.StdEncoding.EncodeToString(value)}
		_, err := administer(ctx, c.Cluster, "bulk/data/"+rand.Text(), map[string]any{"data": data})
		return err
	}
	if c.content == "tokens" {
		add = func() error {
			_, err := c.grove(ctx, c.Nodes[0], "token", "create", "-count=4000", "-policy=default", "-metadata=team=bulk")
			return err
		}
	}
	const maxFailures = 20 // a busy machine loses its leader now and then
	for failures := 0; ; {
		used, budget, err := c.memory(ctx)
		if err == nil && budget > 0 && used*100 >= budget*fullPercent {
			return nil
		}
		if err = cmp.Or(err, add()); err != nil {
			if failures++; failures == maxFailures {
				return err
			}
		}
	}
}

// otherRequests looks up tokens, and creates short-lived ones.
func otherRequests(nodes []*grovetest.Node, root string) sender {
	return func(ctx context.Context, node int, kind requestKind) (err error) {
		if kind == readRequest {
			_, err = post(ctx, nodes[node], root, "auth/token/lookup", map[string]string{"token": root})
		} else {
			_, err = post(ctx, nodes[node], root, "auth/token/create", map[string]string{"ttl": "10s"})
		}
		return err
	}
}

// record adds a row for a trial, and returns an error if a node has died.
func (c *fullCluster) record(ctx context.Context, work string, trial func() (string, error)) error {
	began := time.Now()
	outcome, err := trial()
	for _, n := range c.Nodes {
		if !n.Running() {
			return fmt.Errorf("%s: node %s has died", work, n.Name)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", work, err)
	}
	row := []string{
		c.trialName(work), outcome, time.Since(began).Round(time.Second).String(),
		fmt.Sprintf("%d MiB", c.containers.peakBytes(c.Nodes)>>20),
	}
	fmt.Println(strings.Join(row, " | ")) // a run takes long
	c.table.add(row...)
	return c.AwaitVoters(ctx, len(c.Nodes))
}

// runTrial starts its work at the leader, which also runs all restores.
func (c *fullCluster) runTrial(ctx context.Context, trial []fullWork) (string, error) {
	leader := c.Leader(ctx)
	if leader == nil {
		return "", errNoLeader
	}
	var runs []func() error
	for _, w := range trial {
		run, err := w.prepare(ctx, leader)
		if err != nil {
			return "", err
		}
		runs = append(runs, run)
	}
	errs := make([]error, len(runs))
	var running sync.WaitGroup
	for i, run := range runs {
		running.Go(func() { errs[i] = run() })
	}
	running.Wait()
	var outcomes []string
	for i, err := range errs {
		switch {
		case err == nil:
			outcomes = append(outcomes, "done")
		case advisedLimit.MatchString(err.Error()):
			outcomes = append(outcomes, "refused, needs "+advisedLimit.FindStringSubmatch(err.Error())[1]+" MiB")
		case len(trial) == 1 || trial[i].name == "join":
			return "", err
		case strings.Contains(err.Error(), "Code: 503"):
			outcomes = append(outcomes, "told to try again")
		default: // a restore can take away what the other work needs
			outcomes = append(outcomes, fmt.Sprintf("failed: %.300s", strings.Join(strings.Fields(err.Error())[1:], " ")))
		}
	}
	return strings.Join(outcomes, "; "), nil
}

var advisedLimit = regexp.MustCompile(`memory limit of at least (\d+) MiB`)

func (c *fullCluster) command(args ...string) func(context.Context, *grovetest.Node) (func() error, error) {
	return func(ctx context.Context, at *grovetest.Node) (func() error, error) {
		return func() error {
			_, err := c.grove(ctx, at, args...)
			return err
		}, nil
	}
}

// deleteAt deletes a path, and returns the ID of that request.
func (c *fullCluster) deleteAt(ctx context.Context, path string) (string, error) {
	if _, err := c.grove(ctx, c.Nodes[0], "delete", path); err != nil {
		return "", err
	}
	return c.findRequest(ctx, filepath.Base(path))
}

func (c *fullCluster) findRequest(ctx context.Context, word string) (string, error) {
	list, err := c.grove(ctx, c.Nodes[0], "undo", "-search="+word)
	return regexp.MustCompile(`[0-9a-f-]{36}`).FindString(list), err
}

// losePolicy writes a new policy and deletes it.
func (c *fullCluster) losePolicy(ctx context.Context) (name, request string, err error) {
	name = strings.ToLower(rand.Text())
	rules := map[string]any{"policy": `path "none" { capabilities = ["read"] }`}
	if _, err := administer(ctx, c.Cluster, "sys/policies/acl/"+name, rules); err != nil {
		return "", "", err
	}
	request, err = c.deleteAt(ctx, "sys/policies/acl/"+name)
	return name, request, err
}

func (c *fullCluster) prepareUndo(ctx context.Context, at *grovetest.Node) (func() error, error) {
	_, request, err := c.losePolicy(ctx)
	if err != nil {
		return nil, err
	}
	return c.command("undo", request)(ctx, at)
}

func (c *fullCluster) prepareRecovery(ctx context.Context, at *grovetest.Node) (func() error, error) {
	name, request, err := c.losePolicy(ctx)
	if err != nil {
		return nil, err
	}
	return c.command("operator", "archive", "recover", "policy", "-before="+request, name)(ctx, at)
}

func (c *fullCluster) prepareRestoreMoment(ctx context.Context, at *grovetest.Node) (func() error, error) {
	_, request, err := c.losePolicy(ctx)
	if err != nil {
		return nil, err
	}
	return c.command("operator", "archive", "restore", "-before="+request, "-revert-rules")(ctx, at)
}

// prepareJoin returns a function that adds a fourth node, and removes it once it serves.
func (c *fullCluster) prepareJoin(ctx context.Context, at *grovetest.Node) (func() error, error) {
	c.Nodes = append(c.Nodes, c.joiner) // Replace gives the new node an unused name
	_, err := c.Replace(3)
	four := *c.Cluster
	c.Nodes, c.joiner = c.Nodes[:3], c.Nodes[3]
	return func() error {
		if err := c.containers.start(c.joiner, c.mebibytes); err != nil {
			return err
		}
		defer c.containers.remove(c.joiner)
		if err := four.AwaitVoters(ctx, len(four.Nodes)); err != nil {
			return fmt.Errorf("%w; the new node runs: %v", err, c.joiner.Running())
		}
		_, err := c.grove(ctx, at, "operator", "raft", "remove-peer", c.joiner.Name)
		return err
	}, err
}

// undoEverything removes what fill has added, and undoes that. After a refusal it does as the refusal says.
func (c *fullCluster) undoEverything(ctx context.Context) (outcome string, err error) {
	before, _, err := c.memory(ctx)
	if err != nil {
		return "", err
	}
	request, err := c.removeContent(ctx)
	if err != nil {
		return "", err
	}
	n, outcome := c.Nodes[2], "done"
	if _, err = c.grove(ctx, n, "undo", request); err != nil && advisedLimit.MatchString(err.Error()) {
		limit, _ := strconv.Atoi(advisedLimit.FindStringSubmatch(err.Error())[1])
		outcome = fmt.Sprintf("refused, then done with the advised %d MiB", limit)
		c.containers.remove(n)
		if err := cmp.Or(c.containers.start(n, limit), c.AwaitVoters(ctx, len(c.Nodes))); err != nil {
			return "", err
		}
		_, err = c.grove(ctx, n, "undo", request)
	}
	if err != nil {
		return "", err
	}
	after, _, err := c.memory(ctx)
	if err == nil && after < before*95/100 {
		err = fmt.Errorf("the state has %d bytes after the undo, want about %d", after, before)
	}
	return outcome, err
}

func (c *fullCluster) removeContent(ctx context.Context) (request string, err error) {
	if c.content == "secrets" {
		return c.deleteAt(ctx, "sys/mounts/bulk")
	}
	if _, err := c.grove(ctx, c.Nodes[0], "token", "revoke", `-filter=meta.team == "bulk"`, "-yes"); err != nil {
		return "", err
	}
	return c.findRequest(ctx, "bulk")
}
