package failure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// lateFlip damages the latest writes to the log.
const lateFlip = "late bit flipped"

// damages lists the ways to damage a file.
var damages = map[string]func(file string) error{
	"first bit flipped":  flip(func(int) int { return 0 }),
	"middle bit flipped": flip(func(size int) int { return size / 2 }),
	lateFlip:             flip(func(size int) int { return size - 1 - min(size/4, 3000) }),
	"last bit flipped":   flip(func(size int) int { return size - 1 }),
	"half":               damage.Halve,
	"empty":              func(file string) error { return os.Truncate(file, 0) },
	"missing":            os.Remove,
}

func flip(at func(size int) int) func(file string) error {
	return func(file string) error { return damage.FlipBit(file, at) }
}

// TestCorruption damages each file of a node's data directory in each way, while the only other
// node with the latest acknowledged writes is down.
//
// In every case, no acknowledged write is lost, no revoked token works, and no correct node stops.
// A node that does not start or vote logs the file and a remedy, which the test then applies. In
// the end all three nodes serve equal states.
//
// One more case restores an older copy of the whole directory while the other nodes are up.
func TestCorruption(t *testing.T) {
	t.Parallel()
	clusters := prepareClusters(t, 6)
	cases := map[string]func(p *preparedCluster) error{"an older copy": (*preparedCluster).survivesOlderCopy}
	for _, file := range dataFiles(t, filepath.Join(clusters[0].copies, clusters[0].damaged.Name)) {
		for name, do := range damages { // order: sorted below
			if name == lateFlip && !strings.HasSuffix(file, ".wal") {
				continue // in other files the latest writes are anywhere
			}
			cases[file+", "+name] = func(p *preparedCluster) error { return p.survives(file, do) }
		}
	}
	names := make(chan string, len(cases))
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		names <- name
	}
	close(names)
	var wg sync.WaitGroup
	// The cases mostly wait for elections, so more of them run at once than t.Parallel would allow.
	for _, p := range clusters {
		wg.Go(func() {
			for name := range names {
				t.Run(strings.ReplaceAll(name, "/", "-"), func(t *testing.T) { p.runCase(t, cases[name]) })
			}
		})
	}
	wg.Wait()
}

func (p *preparedCluster) runCase(t *testing.T, survives func(p *preparedCluster) error) {
	if err := survives(p); err != nil {
		t.Error(err)
		for _, nd := range p.Nodes {
			t.Logf("%s ended its log with\n%s", nd.Name, e2etest.Tail(nd.Log()))
		}
	}
}

// prepareClusters makes n prepared clusters, for as many cases at once.
func prepareClusters(t *testing.T, n int) []*preparedCluster {
	t.Helper()
	clusters := make([]*preparedCluster, n)
	var wg sync.WaitGroup
	for i := range clusters {
		wg.Go(func() { clusters[i] = prepareCluster(t) })
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return clusters
}

var number = regexp.MustCompile(`\d[\d-]*`)

// dataFiles lists the kinds of files in a data directory: of files whose names differ in numbers
// only, the first and the last one.
func dataFiles(t *testing.T, dir string) []string {
	t.Helper()
	files, err := damage.Files(dir)
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]bool{}
	for _, file := range files {
		rel := strings.TrimPrefix(file, dir+"/")
		if rel == "wal/segment.spare" || rel == "snapshots/copied" { // they hold no data, and not every node has them
			continue
		}
		if kind := number.ReplaceAllString(rel, "*"); kind == rel {
			kinds[rel] = true
		} else {
			kinds["first "+kind], kinds["last "+kind] = true, true
		}
	}
	return slices.Sorted(maps.Keys(kinds))
}

// findFile returns the file that a name of dataFiles stands for.
func findFile(dir, name string) (string, error) {
	place, pattern, ok := strings.Cut(name, " ")
	if !ok {
		return filepath.Join(dir, name), nil
	}
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) == 0 {
		return "", fmt.Errorf("no %s in %s: %w", pattern, dir, err)
	}
	slices.SortFunc(found, func(a, b string) int {
		return cmp.Or(len(a)-len(b), strings.Compare(a, b))
	})
	if place == "first" {
		return found[0], nil
	}
	return found[len(found)-1], nil
}

// survives resets the cluster, damages a file, and returns the first violated guarantee.
func (p *preparedCluster) survives(name string, do func(file string) error) error {
	if err := p.restore(); err != nil {
		return err
	}
	defer p.Kill()
	file, err := findFile(p.damaged.Data(), name)
	if err == nil {
		err = do(file)
	}
	if err == nil {
		err = errors.Join(p.damaged.Start(), p.behind.Start())
	}
	if err != nil {
		return err
	}
	if err := p.awaitVerdict(file); err != nil {
		return err
	}
	if err := p.ahead.Start(); err != nil {
		return err
	}
	if err := p.verify(p.ahead, p.behind); err != nil {
		return fmt.Errorf("when the other node is back: %w", err)
	}
	if !p.damaged.Running() {
		if err := errors.Join(os.RemoveAll(p.damaged.Data()), os.Mkdir(p.damaged.Data(), 0o700), p.damaged.Start()); err != nil {
			return err
		}
	}
	if err := p.verify(p.Nodes...); err != nil {
		return fmt.Errorf("at the end: %w", err)
	}
	return p.compareStates()
}

// survivesOlderCopy resets the cluster, gives one node an older copy of its data directory, and
// returns the first violated guarantee.
func (p *preparedCluster) survivesOlderCopy() error {
	if err := p.restore(); err != nil {
		return err
	}
	defer p.Kill()
	dir := p.damaged.Data()
	if err := errors.Join(os.RemoveAll(dir), damage.Copy(dir, p.old), p.ahead.Start(), p.behind.Start()); err != nil {
		return err
	}
	if err := p.verify(p.ahead, p.behind); err != nil {
		return err
	}
	if err := p.damaged.Start(); err != nil {
		return err
	}
	if err := p.verify(p.Nodes...); err != nil {
		return fmt.Errorf("with the older copy: %w", err)
	}
	if err := p.compareStates(); err != nil {
		return err
	}
	p.ahead.Kill()
	return p.verify(p.damaged, p.behind)
}

// awaitVerdict waits until the two nodes serve, or the damaged one has said that it cannot.
func (p *preparedCluster) awaitVerdict(file string) error {
	var log string
	err := grovetest.Await(context.Background(), "the damaged node has started, or ended", func() bool {
		ended := !p.damaged.Running()
		b, err := os.ReadFile(p.damaged.Log())
		log = string(b)
		return err == nil && (ended || strings.Contains(log, "grove: serving"))
	})
	switch {
	case err != nil:
		return err
	case strings.Contains(log, "goroutine "):
		return errors.New("the damaged node ends in a panic")
	case !p.behind.Running():
		return errors.New("the node with whole files has stopped")
	case !p.damaged.Running() || strings.Contains(log, "neither votes nor leads"):
		return p.explains(log, file)
	}
	return p.verify(p.damaged, p.behind)
}

// remedy matches the part of a message that tells how the damage is repaired.
var remedy = regexp.MustCompile(`(?i)move the data directory aside|start .*again|fetching it from the other nodes`)

// explains returns nil if the log of the damaged node has a line that names the file, or its folder
// below the data directory, and a remedy.
func (p *preparedCluster) explains(log, file string) error {
	folder := filepath.Dir(file)
	if folder == p.damaged.Data() {
		folder = file
	}
	named := func(line string) bool {
		return strings.Contains(line, folder) || strings.Contains(line, p.damaged.Data()) && strings.Contains(line, filepath.Base(file))
	}
	for line := range strings.Lines(log) {
		if named(line) && remedy.MatchString(line) {
			return nil
		}
	}
	return fmt.Errorf("the damaged node does not serve, and no message names %s and what helps", file)
}

// verify waits until nodes serve, and checks the tokens on each of them.
func (p *preparedCluster) verify(nodes ...*grovetest.Node) error {
	for _, nd := range nodes {
		if err := grovetest.Await(context.Background(), nd.Name+" serves", func() bool { return p.serves(nd) || !nd.Running() }); err != nil {
			return err
		}
		for _, token := range p.alive {
			if a := lookupSelf(nd, token); a.Status != 200 {
				return fmt.Errorf("%s does not know a token that was acknowledged: %d %s", nd.Name, a.Status, a.Raw)
			}
		}
		for _, token := range p.revoked {
			if a := lookupSelf(nd, token); a.Status != 403 {
				return fmt.Errorf("%s does not refuse a token that was revoked: %d %s", nd.Name, a.Status, a.Raw)
			}
		}
	}
	return nil
}

// lookupSelf looks a token up with itself, again while there is no leader. Without an answer the
// code is 0.
func lookupSelf(nd *grovetest.Node, token string) (a grovetest.Response) {
	grovetest.Await(context.Background(), "an answer", func() bool {
		var err error
		a, err = e2etest.Call(nd, "GET", "auth/token/lookup-self", token, nil)
		return !nd.Running() || err == nil && a.Status != 503
	})
	return a
}

// compareStates waits until all nodes report the same state hash.
func (c *cluster) compareStates() error {
	var last string
	err := grovetest.Await(context.Background(), "equal states", func() bool {
		a, err := e2etest.Call(c.Nodes[0], "POST", "sys/grove/check", c.Root, nil)
		data, _ := a.Body["data"].(map[string]any)
		ok, _ := data["ok"].(bool)
		last = fmt.Sprint(err, a.Raw)
		return err == nil && ok
	})
	if err != nil {
		return fmt.Errorf("%w: %s", err, last)
	}
	return nil
}
