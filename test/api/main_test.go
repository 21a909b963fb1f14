package api

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

var (
	addrFlag  = flag.String("addr", "", "server to test, or several, separated by commas (default: a cluster of three is started)")
	tokenFlag = flag.String("token", "root", "root token of the servers in -addr")
)

// nodes are the servers under test.
var nodes []string

func TestMain(m *testing.M) {
	flag.Parse()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	if *addrFlag != "" {
		for _, a := range strings.Split(*addrFlag, ",") {
			nodes = append(nodes, strings.TrimRight(strings.TrimSpace(a), "/"))
		}
		return m.Run(), nil
	}
	stop, err := startCluster()
	if err != nil {
		return 1, fmt.Errorf("starting a cluster to test: %w", err)
	}
	defer stop()
	return m.Run(), nil
}

// startCluster starts three nodes, and sets nodes and the root token.
func startCluster() (stop func(), err error) {
	dir, err := os.MkdirTemp("", "grove-api")
	if err != nil {
		return nil, err
	}
	bin, err := grovetest.Build(dir)
	if err != nil {
		return nil, err
	}
	c, err := grovetest.New(bin, dir, 3, grovetest.Options{Storage: []string{"performance_multiplier = 3"}})
	if err != nil {
		return nil, err
	}
	stop = func() {
		c.Kill()
		os.RemoveAll(dir)
	}
	if err := c.Start(context.Background()); err != nil {
		stop()
		return nil, err
	}
	*tokenFlag = c.Root
	for _, n := range c.Nodes {
		nodes = append(nodes, n.URL)
	}
	return stop, nil
}
