package failure

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestFullDisk fills the disk of one node, or of all, until the log needs its next segment, kills
// the nodes, starts them while the disk is still full, and makes room again. A supervisor starts a
// node whose process has ended. Then everything works. While all disks are full, tokens are checked
// and snapshots are saved.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("NO FULL DISKS: mounting a small file system needs root")
	}
	for name, n := range map[string]int{"one node": 1, "all nodes": 3} { // order: they are parallel
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3)
			full := c.Nodes[3-n:]
			for _, nd := range full {
				mountSmall(t, nd)
			}
			c.Restart(c.Nodes...)
			c.Initialize()
			token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h"})
			for _, nd := range full {
				fillDisk(t, nd)
			}
			c.fillLog(c.Nodes[0], n == 1)
			if n == 1 {
				c.wantNoHangingRead(full[0], token)
			} else {
				c.Await("a write is refused", func() bool {
					return !c.writes(c.Nodes[0], "cubbyhole/x", map[string]any{"value": strings.Repeat("x", 200<<10)}, false)
				})
				c.awaitReads(token)
			}
			for _, nd := range full {
				nd.Kill()
				c.Restart(nd)
			}
			for _, nd := range full {
				c.Await("the node that was started with a full disk answers, or ends", func() bool {
					_, err := e2etest.Call(nd, "GET", "sys/health", "", nil)
					return err == nil || !nd.Running()
				})
			}
			if n > 1 {
				c.awaitReads(token)
				c.awaitSaves()
				c.awaitFinding("The disk is full")
				c.awaitFinding("with room on the disk")
			}
			for _, nd := range full {
				if err := os.Remove(ballast(nd)); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.awaitWrites(token); err != nil {
				t.Error(err)
			}
		})
	}
}

func (c *cluster) awaitReads(token string) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		c.Await(nd.Name+" checks a token with a full disk", func() bool {
			a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", token, nil)
			return err == nil && a.Status == 200
		})
	}
}

func (c *cluster) awaitSaves() {
	c.T.Helper()
	for _, nd := range c.Nodes {
		c.Await(nd.Name+" saves a snapshot with a full disk", func() bool {
			a, err := e2etest.Call(nd, "GET", "sys/storage/raft/snapshot", c.Root, nil)
			return err == nil && a.Status == 200
		})
	}
}

func (c *cluster) awaitFinding(problem string) {
	c.T.Helper()
	c.Await("diagnose finds: "+problem, func() bool {
		out, _ := c.Operate(c.Nodes[0], "operator", "diagnose")
		return strings.Contains(out, problem)
	})
}

// wantNoHangingRead checks that a follower with a full disk serves a read, or refuses it with the cause.
func (c *cluster) wantNoHangingRead(nd *grovetest.Node, token string) {
	c.T.Helper()
	a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", token, nil)
	c.T.Logf("a read with a full disk: %d %s", a.Status, a.Raw)
	if err != nil || a.Status != 200 && !strings.Contains(a.Raw, "could not write its log") {
		c.T.Errorf("a read with a full disk: got %v, want an answer or the cause", err)
	}
}

// TestFileLimit takes all file descriptors from a node while its log needs the next segment, and
// gives them back.
func TestFileLimit(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h"})
	nd := c.Nodes[2]
	var before unix.Rlimit
	pid := nd.PID()
	err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before)
	if err == nil {
		err = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.fillLog(c.Nodes[0], true)
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil); err != nil {
		t.Fatal(err)
	}
	if err := c.awaitWrites(token); err != nil {
		t.Error(err)
	}
}

// mountSmall gives a node a data directory of 60 MiB.
func mountSmall(t *testing.T, nd *grovetest.Node) {
	t.Helper()
	dir := nd.Data()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=60m"); err != nil {
		t.Skipf("NO FULL DISKS: mounting is not permitted: %v", err)
	}
	t.Cleanup(func() {
		nd.Kill()
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("unmounting %s: %v", dir, err)
		}
	})
}

// ballast is the file that takes all room in the data directory of a node.
func ballast(nd *grovetest.Node) string { return filepath.Join(nd.Data(), "ballast") }

func fillDisk(t *testing.T, nd *grovetest.Node) {
	t.Helper()
	f, err := os.Create(ballast(nd))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); len(block) > 0; block = block[:len(block)/2] {
		for err = nil; err == nil; {
			_, err = f.Write(block)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
	}
}

// fillLog writes through a node until its log needs the next segment, or a write fails. If must is
// set, none may. Most entries are small, so that the index at the end of the segment is longer than
// the room that is left there.
func (c *cluster) fillLog(nd *grovetest.Node, must bool) {
	c.T.Helper()
	value := make([]byte, 384<<10)
	rand.Read(value)
	for range 13 {
		if !c.writes(nd, "cubbyhole/x", map[string]any{"value": base64.StdEncoding.EncodeToString(value)}, must) {
			return
		}
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 2000 {
				if !c.writes(nd, "auth/token/create", map[string]any{"ttl": "1h"}, must) {
					return
				}
			}
		})
	}
	wg.Wait()
}

func (c *cluster) writes(nd *grovetest.Node, path string, body map[string]any, must bool) bool {
	a, err := e2etest.Call(nd, "POST", path, c.Root, body)
	ok := err == nil && (a.Status == 200 || a.Status == 204)
	if !ok && must {
		c.T.Errorf("%s, while two nodes of three have room: %v %d %s", path, err, a.Status, a.Raw)
	} else if !ok && !strings.Contains(a.Raw, "write its log") && !strings.Contains(a.Raw, "write their logs") {
		c.T.Errorf("%s with full disks: got %v %d %s, want the cause", path, err, a.Status, a.Raw)
	}
	return ok
}

// awaitWrites waits until each node takes a write and knows an old token, and all have the same
// state. A process that has ended is started again.
func (c *cluster) awaitWrites(token string) error {
	c.T.Helper()
	begin, errs := time.Now(), make([]error, len(c.Nodes))
	var wg sync.WaitGroup
	for i, nd := range c.Nodes {
		wg.Go(func() {
			errs[i] = grovetest.Await(context.Background(), nd.Name+" takes writes again", func() bool {
				if !nd.Running() {
					nd.Start()
				}
				a, err := e2etest.Call(nd, "POST", "auth/token/create", c.Root, map[string]any{"ttl": "1h"})
				return err == nil && a.Status == 200 && lookupSelf(nd, token).Status == 200
			})
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	took := time.Since(begin).Round(time.Millisecond)
	if c.T.Logf("everything worked again after %s", took); took > 30*time.Second {
		return fmt.Errorf("it took %s until every node took writes again, want at most 30s", took)
	}
	return c.compareStates()
}
