package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/bench"
	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// benchFlags are the flags of `grove bench`.
type benchFlags struct {
	connection      client.ConnectionFlags
	format          string
	cfg             bench.Config
	baseline        baselineFlags
	plot            string
	compareBaseline bool
}

// baselineFlags configure the baseline server: -null, -null-cert and -null-key.
type baselineFlags struct{ address, cert, key string }

// tls returns nil if no certificate is configured.
func (f *baselineFlags) tls() (*tls.Config, error) {
	if f.cert == "" && f.key == "" {
		return nil, nil
	}
	pair, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, fmt.Errorf("-null-cert and -null-key: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, NextProtos: []string{"http/1.1"},
	}, nil
}

func (f *baselineFlags) serve(ctx context.Context, env *process.Env) error {
	t, err := f.tls()
	if err != nil {
		return err
	}
	return bench.ServeBaseline(ctx, f.address, t, func(url string) error {
		_, err := fmt.Fprintln(env.Stdout, "Baseline server on", url)
		return err
	})
}

func newBench(env *process.Env) *cobra.Command {
	f := &benchFlags{}
	c := &cobra.Command{
		Use: "bench WORKLOAD...", Short: "Benchmark servers that implement the token API", Long: benchHelp(),
		ValidArgs: bench.Workloads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.run(cmd.Context(), env, args)
		},
	}
	f.register(c)
	return c
}

func (f *benchFlags) register(c *cobra.Command) {
	f.connection.Register(c)
	fl := c.Flags()
	fl.Lookup("address").Usage = "servers, separated by commas; also GROVE_ADDR or VAULT_ADDR (default " +
		client.DefaultAddress + ")"
	fl.StringVar(&f.format, "format", "", "table or json; also GROVE_FORMAT or VAULT_FORMAT")
	fl.StringVar(&f.cfg.Token, "token", "",
		"token that may create tokens; visible in the process list, so prefer GROVE_TOKEN or VAULT_TOKEN")
	fl.StringVar(&f.cfg.Namespace, "namespace", "", "namespace of the requests; also GROVE_NAMESPACE or VAULT_NAMESPACE")
	fl.IntVar(&f.cfg.Load.Clients, "clients", 32, "number of concurrent clients")
	fl.DurationVar(&f.cfg.Load.Duration, "duration", 0,
		"length of the measured phase (default 10s, unless -count is given)")
	fl.IntVar(&f.cfg.Load.Count, "count", 0, "stop after this many measured requests")
	fl.Float64Var(&f.cfg.Load.Rate, "rate", 0,
		"total requests per second; latency counts from a request's scheduled time (default: as fast as possible)")
	fl.DurationVar(&f.cfg.Load.Warmup, "warmup", bench.DefaultWarmup, "length of the unmeasured warm-up")
	fl.DurationVar(&f.cfg.Load.Timeout, "timeout", 0, "timeout of one request (default 10s)")
	fl.IntVar(&f.cfg.Tokens.PoolSize, "tokens", 0, "number of tokens to create in advance (default 1000; search: "+
		"1000000, 20 per owner; revoke: 10000, or as many as -count or -rate need)")
	fl.DurationVar(&f.cfg.Tokens.TTL, "ttl", 0, "TTL of the tokens (default 1h; search: always 2h to 72h)")
	fl.BoolVar(&f.cfg.Tokens.FillOnly, "fill-only", false, "search: only create the tokens, and keep them")
	fl.IntVar(&f.cfg.Tree.Children, "children", 0,
		"tree: children of the parent, or of the end of the chain (default 1000, unless -depth is given)")
	fl.IntVar(&f.cfg.Tree.Depth, "depth", 0, "tree: length of a chain below the parent")
	fl.IntVar(&f.cfg.Failover.KillPID, "kill-pid", 0,
		"failover: ID of the process to kill (default: you kill a node yourself)")
	fl.DurationVar(&f.cfg.Failover.KillAfter, "kill-after", bench.DefaultKillAfter,
		"failover: delay before the process is killed")
	fl.IntVar(&f.cfg.Secrets.Count, "secrets", 0, "kv workloads: number of secrets (default 1000)")
	fl.StringVar(&f.cfg.Secrets.Mount, "kv-mount", "",
		"kv workloads: existing mount of KV version 2 that kv-fill fills, "+
			"and whose secrets they overwrite (default a temporary mount)")
	fl.StringVar(&f.cfg.PKIMount, "pki-mount", "",
		"issue: existing PKI mount whose role bench allows bench.example.com (default a temporary mount)")
	fl.BoolVar(&f.cfg.Keep, "keep", false, "do not revoke the run's tokens at the end")
	fl.StringVar(&f.plot, "plot", "", "draw throughput and latencies into this .svg or .png file")
	fl.StringVar(&f.baseline.address, "null", "",
		"run only a baseline server, which sends fixed responses, on this address")
	fl.StringVar(&f.baseline.cert, "null-cert", "", "PEM certificate file of the baseline server; enables TLS")
	fl.StringVar(&f.baseline.key, "null-key", "", "PEM key file for -null-cert")
	fl.BoolVar(&f.compareBaseline, "compare-null", false,
		"run each workload on a baseline server first, and print the ratio")
}

func benchHelp() string {
	var b strings.Builder
	b.WriteString("Send load to servers that implement the token API, and print rates, " +
		"latencies and errors.\n\nWorkloads:\n")
	for _, name := range bench.Workloads() {
		fmt.Fprintf(&b, "  %-9s %s\n", name, bench.Describe(name))
	}
	b.WriteString("\nCreated tokens are revoked at the end, except with fill, -fill-only or -keep.")
	return b.String()
}

func (f *benchFlags) run(ctx context.Context, env *process.Env, args []string) error {
	if f.baseline.address != "" {
		return f.baseline.serve(ctx, env)
	}
	if f.baseline != (baselineFlags{}) {
		return errors.New("-null-cert and -null-key require -null")
	}
	if err := f.configure(ctx, env, args); err != nil {
		return err
	}
	emit, err := f.resultWriter(env)
	if err != nil {
		return err
	}
	if f.plot != "" {
		if emit, err = withChart(emit, f.plot); err != nil {
			return err
		}
	}
	err = bench.Run(ctx, f.cfg, emit)
	if err == nil || errors.Is(err, bench.ErrInterrupted) {
		return err
	}
	return process.Exit(2, err)
}

// configure completes the configuration from arguments and environment.
func (f *benchFlags) configure(ctx context.Context, env *process.Env, args []string) error {
	for _, a := range args {
		f.cfg.Workloads = append(f.cfg.Workloads, strings.FieldsFunc(a, isComma)...)
	}
	f.cfg.Addresses = strings.FieldsFunc(env.Setting(f.connection.Address, "ADDR"), isComma)
	if len(f.cfg.Addresses) == 0 {
		f.cfg.Addresses = []string{client.DefaultAddress}
	}
	f.cfg.Namespace = process.NamespacePath(env.Setting(f.cfg.Namespace, "NAMESPACE"))
	var err error
	if f.cfg.TLS, err = f.connection.TLSConfig(env); err != nil {
		return err
	}
	if f.cfg.Token == "" {
		if f.cfg.Token, err = client.AskTokenHelper(ctx, env, f.cfg.Addresses[0]); err != nil {
			return err
		}
	}
	if f.cfg.Token == "" {
		if f.cfg.Token, err = client.FindToken(env); err != nil {
			return err
		}
	}
	if f.compareBaseline {
		self, err := os.Executable()
		if err != nil {
			return fmt.Errorf("-compare-null: %w", err)
		}
		f.cfg.StartBaseline = bench.BaselineProcess(self, "bench", "-null=127.0.0.1:0")
	}
	if env.StderrIsTerminal {
		f.cfg.Progress = env.Stderr
	}
	return f.cfg.Validate()
}

func isComma(r rune) bool { return r == ',' }

// resultWriter returns a function that prints a result in the selected format.
func (f *benchFlags) resultWriter(env *process.Env) (func(bench.Result) error, error) {
	switch format := strings.ToLower(env.Setting(f.format, "FORMAT")); format {
	case "json":
		return func(r bench.Result) error { return bench.WriteJSON(env.Stdout, r) }, nil
	case "", "table":
		return bench.NewTable(env.Stdout, f.compareBaseline).Write, nil
	default:
		return nil, fmt.Errorf("format %q: table and json are allowed", format)
	}
}

// withChart returns a function that prints a result and also plots it in file.
func withChart(print func(bench.Result) error, file string) (func(bench.Result) error, error) {
	chart, err := bench.NewChart(file)
	if err != nil {
		return nil, err
	}
	return func(r bench.Result) error {
		chart.Add(r)
		// Save after each workload, so that a later failure loses no results.
		return errors.Join(print(r), chart.Save())
	}, nil
}
