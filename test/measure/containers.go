package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/test/grovetest"
)

// containers runs nodes under Docker, so that the kernel enforces their memory limits. They have an empty image,
// and share the network and their files with the host.
type containers struct {
	name   string // of the image, and the prefix of the containers
	dir    string
	binary string
	nodes  []*grovetest.Node
}

// newContainers prepares containers for the nodes whose files are below dir. stopServers removes all of that.
func (l *lab) newContainers(ctx context.Context, dir string) (*containers, error) {
	binary, err := filepath.Abs(l.grove)
	if err != nil {
		return nil, err
	}
	c := &containers{name: fmt.Sprint("grove-memory-", os.Getpid()), dir: dir, binary: binary}
	l.stops = append(l.stops, func() {
		for _, n := range c.nodes {
			c.remove(n)
		}
		exec.Command("docker", "rmi", c.name).Run()
		os.RemoveAll(dir)
	})
	create := exec.CommandContext(ctx, "docker", "import", "-", c.name)
	create.Stdin = bytes.NewReader(make([]byte, 1024)) // an empty tar file
	_, err = output(create)
	return c, err
}

func (c *containers) nameOf(n *grovetest.Node) string { return c.name + "-" + n.Name }

// start starts a node with a memory limit, and without swap.
func (c *containers) start(n *grovetest.Node, mebibytes int) error {
	c.nodes = append(c.nodes, n)
	n.Launcher = []string{
		"docker", "run", "--name=" + c.nameOf(n), "--network=host", fmt.Sprintf("--user=%d:%d", os.Getuid(), os.Getgid()),
		fmt.Sprintf("--memory=%dm", mebibytes), fmt.Sprintf("--memory-swap=%dm", mebibytes),
		"--volume=" + c.dir + ":" + c.dir, "--volume=" + c.binary + ":" + c.binary + ":ro", c.name,
	}
	return n.Start()
}

// remove kills a node. Its files stay.
func (c *containers) remove(n *grovetest.Node) {
	exec.Command("docker", "rm", "--force", c.nameOf(n)).Run() // the container may be gone already
	n.Kill()
}

// peakBytes returns the largest resident memory that one of the nodes has had, or 0 if Linux does not tell.
func (c *containers) peakBytes(nodes []*grovetest.Node) (peak int64) {
	for _, n := range nodes {
		pid, _ := output(exec.Command("docker", "inspect", "--format={{.State.Pid}}", c.nameOf(n)))
		status, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/status")
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		var kibibytes int64
		fmt.Sscan(line, &kibibytes)
		peak = max(peak, kibibytes<<10)
	}
	return peak
}
