package cli

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/outfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const debugPath = "sys/grove/debug"

// debugFlags are the flags of `grove debug`.
type debugFlags struct {
	duration, interval, metricsInterval time.Duration
	compress                            bool
	targets                             []string
	output, logLevel, logFormat         string
}

func newDebug(env *process.Env) *cobra.Command {
	f := &debugFlags{duration: 30 * time.Second, interval: 10 * time.Second}
	c := clientCommand(env, "debug [ADDRESS...]", "Save the logs, metrics and profiles of all nodes in one file",
		cobra.ArbitraryArgs, f.run)
	c.Long = "Let all nodes observe themselves for a while, and save their logs, metrics, profiles, running requests and " +
		"sanitized configurations in one archive. The node at -address gathers them, also without a quorum. A warning " +
		"names each part that is missing. The token needs read and sudo on " + debugPath + ". A node that is sealed, or has " +
		"restarted without a quorum, cannot check the token. The command then asks the nodes at the further addresses. " +
		"If none can gather a bundle, it saves what they all tell without a token."
	fl := c.Flags()
	fl.Var((*secondsFlag)(&f.duration), "duration", "time for which the nodes observe themselves, at most 5m")
	fl.Var((*secondsFlag)(&f.interval), "interval", "time between two samples of the metrics, status and requests")
	fl.Var((*secondsFlag)(&f.metricsInterval), "metrics-interval", "as in Vault; replaces -interval if it is shorter")
	fl.BoolVar(&f.compress, "compress", true, "as in Vault; a bundle is always compressed")
	fl.StringSliceVar(&f.targets, "target", nil,
		"config, host, log, metrics, pprof, requests or server-status; repeatable (default all)")
	fl.StringVar(&f.output, "output", "", "new file for the archive (default grove-debug-TIME.tar.gz)")
	fl.StringVar(&f.logLevel, "log-level", "debug", "level of the log during the capture: trace, debug, info, warn or error")
	fl.StringVar(&f.logFormat, "log-format", "standard", "format of that log: standard or json")
	return c
}

// secondsFlag is a duration in which a bare number counts seconds, as in Vault's flags.
type secondsFlag time.Duration

func (f *secondsFlag) String() string { return time.Duration(*f).String() }
func (*secondsFlag) Type() string     { return "duration" }

func (f *secondsFlag) Set(text string) error {
	if strings.Trim(text, "0123456789") == "" {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	*f = secondsFlag(d)
	return err
}

func (f *debugFlags) run(s *session, addresses []string) error {
	for i, address := range addresses {
		if u, err := url.Parse(address); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return fmt.Errorf("argument %d is no address of a node: want http://host:port or https://host:port", i+1)
		}
	}
	if !f.compress {
		return errors.New("a bundle is always compressed: omit -compress=false, and unpack the file with tar -xzf")
	}
	if f.metricsInterval != 0 {
		f.interval = min(f.interval, f.metricsInterval)
	}
	file := cmp.Or(f.output, diagnosis.BundleName(time.Now())+".tar.gz")
	out, err := outfile.Create(s.ctx, file, s.env.Stdout)
	if err != nil {
		return fmt.Errorf("saving the bundle: %w", err)
	}
	defer out.Close()
	if _, err := os.Stat(file); err == nil && !out.IsStream() {
		return fmt.Errorf("%s exists already: remove it, or choose another -output", file)
	}
	index, err := f.gather(s, addresses, out)
	if err := cmp.Or(out.Err(), err); err != nil {
		return fmt.Errorf("error gathering the bundle: %w", err)
	}
	covered := 0
	for _, node := range index.Nodes {
		if len(node.Files) > 0 {
			covered++
		}
		for _, text := range node.Errors {
			s.warn("Warning: node %s: %s", node.ID, text)
		}
	}
	if covered == 0 {
		return process.Exit(2, errors.New("no node has sent its part of the bundle: see the warnings, and try again"))
	}
	if err := out.Commit(); err != nil {
		return fmt.Errorf("saving the bundle: %w", err)
	}
	if index.PublicOnly {
		s.warn("Warning: no node could gather a full bundle. Without a quorum, that is also the answer to a wrong token. " +
			"Add the address of a node that has neither restarted nor been sealed, if there is one. Otherwise, also save the " +
			"output of `journalctl -u grove` on each node.")
	}
	if outfile.Is(file, s.env.Stdout) {
		return nil
	} else if index.PublicOnly {
		return s.printLine("The bundle has only the public status, and is saved as %s", file)
	}
	return s.printLine("Success! The bundle covers %d of %d nodes, and is saved as %s", covered, len(index.Nodes), file)
}

// gather writes the bundle of the first node that can make one, or else one of the public status of all nodes.
func (f *debugFlags) gather(s *session, addresses []string, out io.Writer) (*diagnosis.BundleIndex, error) {
	if s.client.PrintsOnly() {
		return f.download(s.ctx, s.client, out)
	}
	s.warn("Observing all nodes for %s.", f.duration)
	var failed []failedNode
	for _, address := range append([]string{s.client.Addr}, addresses...) {
		node := *s.client
		if node.Addr = address; slices.ContainsFunc(failed, func(n failedNode) bool { return n.client.Addr == address }) {
			continue
		}
		index, err := f.download(s.ctx, &node, out)
		refusal, answered := errors.AsType[*client.APIError](err)
		lacksRoute := answered && refusal.Status == http.StatusNotFound && len(addresses) > 0 // an earlier release
		if err == nil || errors.Is(err, errIncompleteBundle) || s.ctx.Err() != nil ||
			answered && refusal.Status < http.StatusInternalServerError && !lacksRoute {
			return index, err
		}
		failed = append(failed, failedNode{node, err})
	}
	return writePublicBundle(s.ctx, out, failed)
}

var errIncompleteBundle = errors.New("the download is incomplete, or no bundle")

// download copies the bundle to out, and returns its index.
func (f *debugFlags) download(ctx context.Context, c *client.Client, out io.Writer) (*diagnosis.BundleIndex, error) {
	ctx, cancel := context.WithTimeout(ctx, f.duration+2*client.DefaultTimeout)
	defer cancel()
	bundle, err := c.Download(ctx, debugPath, queryOf(map[string]string{
		"seconds": f.duration.String(), "interval": f.interval.String(), "targets": strings.Join(f.targets, ","),
		"log_level": f.logLevel, "log_format": f.logFormat,
	}))
	if err != nil {
		return nil, err
	}
	defer bundle.Close()
	index, err := readBundle(io.TeeReader(bundle, out))
	if err != nil {
		return nil, process.Exit(2, fmt.Errorf("%w: %w", errIncompleteBundle, err))
	}
	return index, nil
}

// readBundle reads a bundle to its end, which verifies its checksum.
func readBundle(r io.Reader) (*diagnosis.BundleIndex, error) {
	plain, err := gzip.NewReader(r)
	if err != nil {
		return nil, err
	}
	archive, index := tar.NewReader(plain), new(diagnosis.BundleIndex)
	if first, err := archive.Next(); err != nil || !strings.HasSuffix(first.Name, "/"+diagnosis.BundleIndexFile) {
		return nil, cmp.Or(err, errors.New("it has no index"))
	}
	if err := json.NewDecoder(archive).Decode(index); err != nil {
		return nil, err
	}
	_, err = io.Copy(io.Discard, plain)
	return index, err
}
