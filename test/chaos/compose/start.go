package compose

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/target"
)

// groveUser is the user ID in docker-compose.yml.
const groveUser = 65532

// The paths at which a container sees the folders of target.Plugin.
const pluginFolder, outsideFolder = "/plugins", "/outside"

// configuration is the configuration of every node. Snapshots are frequent, so that returning nodes
// install one. The nodes have no seal, so that they restart without an operator.
const configuration = `
listener "tcp" {
  address         = "0.0.0.0:8200"
  cluster_address = "0.0.0.0:8201"
  tls_disable     = true` + target.ProxyOptions + `}
storage "raft" {
  path               = "/data"
  snapshot_threshold = 4000
  trailing_logs      = 1000
  snapshot_interval  = "5s"
%s}
seal "shamir" { disabled = true }
log_level        = "info"
max_stale_age    = %q
plugin_directory = "` + pluginFolder + `"
%s`

// makeFolders creates the folders that the containers mount: a small tmpfs for the state, and
// folders for the clock offset and the audit pipe.
func (c *Cluster) makeFolders(ctx context.Context) error {
	var joins strings.Builder
	for _, n := range c.nodes {
		fmt.Fprintf(&joins, "  retry_join {\n    leader_api_addr = \"http://%s:8200\"\n  }\n", n.name)
		for _, d := range []string{n.data(), n.clockDir(), n.auditDir()} {
			if err := os.MkdirAll(d, 0o755); err != nil {
				return err
			}
		}
		options := fmt.Sprintf("size=%d,mode=0700,uid=%d,gid=%d", c.cfg.DiskBytes, groveUser, groveUser)
		if _, err := run(ctx, "mount", "-t", "tmpfs", "-o", options, c.project, n.data()); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		listener := ""
		if c.cfg.Layout.IsDistant(n.index) {
			listener = localListener
		}
		text := fmt.Appendf(nil, configuration, c.placement(n)+joins.String(), target.StaleAge, listener)
		if err := os.WriteFile(n.configFile(), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) configFile() string { return filepath.Join(n.dir, "grove.hcl") }
func (n *node) data() string       { return filepath.Join(n.dir, "data") }
func (n *node) clockDir() string   { return filepath.Join(n.dir, "clock") }
func (n *node) auditDir() string   { return filepath.Join(n.dir, "audit") }

// buildImage builds an image with the server from the Dockerfile of the repository.
func (c *Cluster) buildImage(ctx context.Context) error {
	context := filepath.Join(c.dir, "image")
	image := filepath.Join("scripts", "compose", "image")
	if err := os.CopyFS(filepath.Join(context, image), os.DirFS(filepath.Join(c.cfg.Root, image))); err != nil &&
		!errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := c.provideServer(ctx, c.server()); err != nil {
		return err
	}
	_, err := run(ctx, "docker", "build", "-q", "-t", c.project, "--label", "grove.chaos="+c.project,
		"-f", filepath.Join(c.cfg.Root, "Dockerfile"), context) // the label keeps the images of two clusters apart
	return err
}

// server returns the path of the server in the context of the image.
func (c *Cluster) server() string { return filepath.Join(c.dir, "image", "dist", "grove") }

// provideServer copies the configured server to a file, or builds it with -tags chaos.
func (c *Cluster) provideServer(ctx context.Context, file string) error {
	if c.cfg.Binary != "" {
		_, err := run(ctx, "install", "-D", c.cfg.Binary, file)
		return err
	}
	ctx, cancel := withTimeout(ctx, 15*time.Minute) // a busy machine needed more than five minutes
	defer cancel()
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags", "chaos", "-o", file, "./cmd/grove")
	build.Dir, build.Env = c.cfg.Root, append(os.Environ(), "CGO_ENABLED=0")
	_, err := output(build)
	return err
}

func withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// up starts the containers on a random free subnet, which differs from their previous one.
func (c *Cluster) up(ctx context.Context) error {
	var err error
	for range 8 {
		for previous := c.subnet; c.subnet == previous; {
			c.subnet = fmt.Sprintf("10.%d.%d", 200+rand.IntN(50), rand.IntN(250))
		}
		for _, n := range c.nodes {
			n.ip = c.nextIP()
			if err := n.writeAddresses(); err != nil {
				return err
			}
		}
		if err = os.WriteFile(c.override(), []byte(c.overrideText()), 0o600); err != nil {
			return err
		}
		args := append(composeFiles(c.cfg.Root, c.override(), c.project), "up", "-d", "--no-build")
		for _, n := range c.nodes {
			args = append(args, n.name)
		}
		if err = c.compose(ctx, args); err == nil || !strings.Contains(err.Error(), "overlaps") {
			return err
		}
	}
	return err
}

func (c *Cluster) override() string { return filepath.Join(c.dir, "override.yml") }

// composeFiles returns the arguments of docker-compose that select the files and the project.
func composeFiles(root, override, project string) []string {
	return []string{
		"--project-directory", root, "-p", project, "-f", filepath.Join(root, "docker-compose.yml"), "-f",
		override, "--profile", "five", "--profile", "region",
	}
}

// compose runs docker-compose, version 1 or 2.
func (c *Cluster) compose(ctx context.Context, args []string) error {
	name := []string{"docker-compose"}
	if _, err := run(ctx, "docker", "compose", "version"); err == nil {
		name = []string{"docker", "compose"}
	}
	args = append(name[1:], args...)
	cmd := exec.CommandContext(ctx, name[0], args...)
	cmd.Env = append(os.Environ(), "GROVE_CLUSTER_KEY="+c.key, "GROVE_IMAGE="+c.project)
	for i, n := range c.nodes {
		cmd.Env = append(cmd.Env, fmt.Sprintf("GROVE_PORT%d=%d", i+1, n.port))
	}
	_, err := output(cmd)
	return err
}

// overrideText returns the additions of the run to docker-compose.yml.
func (c *Cluster) overrideText() string {
	var b strings.Builder
	fmt.Fprintf(&b, "networks:\n  default:\n    ipam:\n      config:\n        - subnet: %s.0/24\nservices:\n", c.subnet)
	for _, n := range c.nodes {
		fmt.Fprintf(&b, "  %s:\n    container_name: %s\n    labels:\n      grove.chaos: %s\n",
			n.name, n.container, c.project)
		if c.cfg.Layout.IsDistant(n.index) {
			fmt.Fprintf(&b, distantService, n.port, n.localPort())
		}
		fmt.Fprintf(&b, "    environment:\n      GROVE_TEST_CLOCK_OFFSET_FILE: /chaos/offset\n")
		fmt.Fprintf(&b, "      GROVE_RAFT_NODE_ID: %s\n      GROVE_CLUSTER_KEY: ${GROVE_CLUSTER_KEY}\n", n.name)
		// A container keeps its variables, so the addresses come from a file instead.
		b.WriteString("      GROVE_API_ADDR: \"\"\n      GROVE_CLUSTER_ADDR: \"\"\n")
		for name, value := range c.cfg.Env { // order: YAML has none
			fmt.Fprintf(&b, "      %s: %q\n", name, value)
		}
		fmt.Fprintf(&b, "    networks:\n      default:\n        ipv4_address: %s\n", n.ip)
		fmt.Fprintf(&b, "    volumes:\n      - %s:/data\n      - %s:/chaos:ro\n      - %s:/etc/grove/grove.hcl:ro\n",
			n.data(), n.clockDir(), n.configFile())
		// With a storage driver that uses FUSE, each start would spend seconds on reading the image's copy.
		fmt.Fprintf(&b, "      - %s:/grove:ro\n", c.server())
		fmt.Fprintf(&b, "      - %s:%s\n", n.auditDir(), auditFolder)
		fmt.Fprintf(&b, "      - %s:%s:ro\n", c.plugin.Directory, pluginFolder)
		fmt.Fprintf(&b, "      - %s:%s\n", c.plugin.Outside, outsideFolder)
		fmt.Fprintf(&b, "      - %s:/etc/grove/addresses.hcl:ro\n", n.addressFile())
		// Nothing reads the result of Docker's health check, which starts several processes each time.
		// Version 1 of Compose cannot disable it in an override.
		b.WriteString("    healthcheck:\n      interval: 24h\n")
	}
	return b.String()
}

// initialize initializes the cluster and waits until all nodes have their roles.
func (c *Cluster) initialize(ctx context.Context) error {
	ctx, cancel := withTimeout(ctx, 3*time.Minute)
	defer cancel()
	var made struct {
		RootToken string   `json:"root_token"`
		Keys      []string `json:"keys"`
	}
	err := await(ctx, "making a cluster", func() error {
		// The root token is returned only once, so this request has no time limit of its own: a
		// late answer must not be lost.
		return c.nodes[0].send(ctx, http.MethodPut, "sys/init", "",
			map[string]any{"secret_shares": 1, "secret_threshold": 1}, &made)
	})
	if err != nil {
		return err
	}
	c.token, c.unsealKey = made.RootToken, strings.Join(made.Keys, "")
	v := (*faultTarget)(c)
	if !c.cfg.Layout.HasZones() {
		return errors.Join(v.awaitVoters(ctx), v.Await(ctx, c.numbers()))
	}
	return errors.Join(c.hastenAutopilot(ctx), v.awaitVoters(ctx), v.Await(ctx, c.numbers()), c.checkDistance(ctx))
}
