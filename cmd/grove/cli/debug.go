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
	duration, interval          time.Duration
	targets                     []string
	output, logLevel, logFormat string
}

func newDebug(env *process.Env) *cobra.Command {
	f := new(debugFlags)
	c := clientCommand(env, "debug", "Save the logs, metrics and profiles of all nodes in one file", cobra.NoArgs, f.run)
	c.Long = "Let all nodes observe themselves for a while, and save their logs, metrics, profiles, running requests and " +
		"sanitized configurations in one archive. The node at -address gathers them, also without a quorum. A warning " +
		"names each part that is missing. The token needs read and sudo on " + debugPath + "."
	fl := c.Flags()
	fl.DurationVar(&f.duration, "duration", 30*time.Second, "time for which the nodes observe themselves, at most 5m")
	fl.DurationVar(&f.interval, "interval", 10*time.Second, "time between two samples of the metrics, status and requests")
	fl.StringSliceVar(&f.targets, "target", nil,
		"config, host, log, metrics, pprof, requests or server-status; repeatable (default all)")
	fl.StringVar(&f.output, "output", "", "file for the archive (default grove-debug-TIME.tar.gz)")
	fl.StringVar(&f.logLevel, "log-level", "debug", "level of the log during the capture: trace, debug, info, warn or error")
	fl.StringVar(&f.logFormat, "log-format", "standard", "format of that log: standard or json")
	return c
}

func (f *debugFlags) run(s *session, _ []string) error {
	file := cmp.Or(f.output, diagnosis.BundleName(time.Now())+".tar.gz")
	out, err := outfile.Create(s.ctx, file, s.env.Stdout)
	if err != nil {
		return fmt.Errorf("saving the bundle: %w", err)
	}
	defer out.Close()
	index, err := f.download(s, out)
	if err := cmp.Or(out.Err(), err); err != nil {
		return fmt.Errorf("error gathering the bundle: %w", err)
	}
	if err := out.Commit(); err != nil {
		return fmt.Errorf("saving the bundle: %w", err)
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
	if outfile.Is(file, s.env.Stdout) {
		return nil
	}
	return s.printLine("Success! The bundle covers %d of %d nodes, and is saved as %s", covered, len(index.Nodes), file)
}

// download copies the bundle to out, and returns its index.
func (f *debugFlags) download(s *session, out io.Writer) (*diagnosis.BundleIndex, error) {
	ctx, cancel := context.WithTimeout(s.ctx, f.duration+2*client.DefaultTimeout)
	defer cancel()
	if !s.client.PrintsOnly() {
		s.warn("Observing all nodes for %s.", f.duration)
	}
	bundle, err := s.client.Download(ctx, debugPath, queryOf(map[string]string{
		"seconds": f.duration.String(), "interval": f.interval.String(), "targets": strings.Join(f.targets, ","),
		"log_level": f.logLevel, "log_format": f.logFormat,
	}))
	if err != nil {
		return nil, err
	}
	defer bundle.Close()
	index, err := readBundle(io.TeeReader(bundle, out))
	if err != nil {
		return nil, process.Exit(2, fmt.Errorf("the download is incomplete, or no bundle: %w", err))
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
