// Command measure runs the experiments behind the tables of the manual and of README.md.
// scripts/bench starts it from the top of the repository.
//
// Each experiment starts its own clusters of processes on loopback and returns one table. With
// -write, the table replaces the text between the experiment's markers in its page.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// experiment measures one table.
type experiment struct {
	name string
	page string // holds the table; "": the table is only printed
	run  func(context.Context, *lab) (*table, error)
}

// longExperiments run only if the caller names them.
var longExperiments = []string{
	"leases", "sick-node", "slow-failover", "elections", "size", "identities", "customers", "idle-archive",
	"undo", "costs", "estimates", "model", "soak", "aging", "full-memory", "distance", "local-listener",
	"namespaces", "namespace-interference", "idle-node", "bursts", "silent", "review",
}

const (
	performancePage = "docs/performance.md"
	capacityPage    = "docs/capacity.md"
)

var experiments = []experiment{
	{"requests", performancePage, measureRequests},
	{"combined", performancePage, measureCombined},
	{"revocation", performancePage, measureRevocation},
	{"local-listener", performancePage, measureLocalListener},
	{"leases", performancePage, measureLeases},
	{"failover", performancePage, measureFailover},
	{"sick-node", performancePage, measureSickNode},
	{"slow-failover", performancePage, measureSlowFailover},
	{"distance", performancePage, measureDistance},
	{"elections", performancePage, measureElections},
	{"size", performancePage, measureSize},
	{"many-tokens", performancePage, measureManyTokens},
	{"secrets", performancePage, measureSecrets},
	{"transit", performancePage, measureTransit},
	{"certificates", performancePage, measureCertificates},
	{"interference", performancePage, measureInterference},
	{"bursts", performancePage, measureBursts},
	{"silent", performancePage, measureSilent},
	{"namespaces", performancePage, measureNamespaces},
	{"namespace-interference", performancePage, measureNamespaceInterference},
	{"idle-node", performancePage, measureIdleNode},
	{"tracing", performancePage, measureTracing},
	{"quotas", performancePage, measureQuotas},
	{"locks", performancePage, measureLocks},
	{"incident", performancePage, measureIncident},
	{"delegation", performancePage, measureDelegation},
	{"binding", performancePage, measureBinding},
	{"budgets", performancePage, measureBudgets},
	{"identities", performancePage, measureIdentities},
	{"review", performancePage, measureReview},
	{"audit-report", performancePage, measureAuditReport},
	{"keys", performancePage, measureKeys},
	{"customers", performancePage, measureCustomers},
	{"archive", performancePage, measureArchive},
	{"undo", performancePage, measureUndo},
	{"full-memory", "", measureFullMemory},
	{"idle-archive", performancePage, measureIdleArchive},
	{"idle", performancePage, measureIdle},
	{"soak", performancePage, measureSoak},
	{"aging", performancePage, measureAging},
	{"costs", capacityPage, measureCosts},
	{"estimates", capacityPage, measureEstimates},
	{"model", capacityPage, measureModel},
	{"peer", "README.md", measurePeer},
	{"previous", "", measurePrevious},
}

// errNoBinary skips an experiment that compares Grove with a server that the caller has not named.
var errNoBinary = errors.New("skipped: the experiment needs the binary of -peer or -previous")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) (err error) {
	if len(args) == 2 && args[0] == trialCommand {
		return serveTrial(ctx, args[1])
	}
	var l lab
	flags := flag.NewFlagSet("scripts/bench", flag.ExitOnError)
	flags.IntVar(&l.rounds, "n", 3, "rounds of each measurement; a table shows their median")
	flags.DurationVar(&l.duration, "d", time.Second, "length of one load")
	flags.IntVar(&l.size, "size", 1_000_000, "objects in a large state")
	flags.StringVar(&l.grove, "grove", "", "binary to measure (default: a build of this checkout)")
	flags.StringVar(&l.peer, "peer", "", "binary of Vault or OpenBao, for the tables that compare with it")
	flags.StringVar(&l.previous, "previous", "", "binary of another build of Grove to compare with")
	flags.StringVar(&l.profiles, "profile", "",
		"existing folder for CPU profiles of the nodes during each round of a load")
	flags.StringVar(&l.etcd, "etcd", "", "binary of etcd, for the experiments sick-node and distance")
	flags.IntVar(&l.parallel, "parallel", 6,
		"clusters of Grove that sick-node and slow-failover run side by side; other products run 1.5 times as many")
	flags.StringVar(&l.logs, "logs", "",
		"folder for the logs and the raw results of sick-node, slow-failover and soak")
	flags.Func("only", "a `load` of the experiment requests, such as create-32, or a part of the name of a trial, "+
		"such as grove/leader/sync-2s or 70ms/write; may be repeated", func(name string) error {
		l.only = append(l.only, name)
		return nil
	})
	flags.DurationVar(&l.undoWait, "undo-wait", 10*time.Minute, "time between the mistake and its undo")
	flags.IntVar(&l.undoRate, "undo-rate", 500, "requests a second of the other clients in the experiment undo")
	flags.DurationVar(&l.soak, "soak", time.Hour, "length of the experiment soak")
	write := flags.Bool("write", false, "replace the tables in the manual")
	flags.Parse(args)
	if l.rounds < 1 || l.parallel < 1 || l.undoRate < 1 || l.duration <= 0 || l.soak <= 0 || l.size < 1000 {
		return errors.New("-n, -parallel and -undo-rate must be at least 1, -d and -soak positive, and -size at least 1000")
	}
	selected, err := selectExperiments(flags.Args())
	if err != nil {
		return err
	}
	if l.dir, err = os.MkdirTemp("", "grove-bench"); err != nil {
		return err
	}
	defer os.RemoveAll(l.dir)
	if l.grove == "" {
		if l.grove, err = grovetest.Build(l.dir); err != nil {
			return err
		}
	}
	for _, e := range selected {
		if err := runExperiment(ctx, &l, e, *write); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// selectExperiments returns the named experiments, or all but the long ones if there is no name.
func selectExperiments(names []string) ([]experiment, error) {
	if len(names) == 0 {
		long := func(e experiment) bool { return slices.Contains(longExperiments, e.name) }
		return slices.DeleteFunc(slices.Clone(experiments), long), nil
	}
	var known []string
	for _, e := range experiments {
		known = append(known, e.name)
	}
	var selected []experiment
	for _, name := range names {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, fmt.Errorf("unknown experiment %q; choose from %s", name, strings.Join(known, ", "))
		}
		selected = append(selected, experiments[i])
	}
	return selected, nil
}

func runExperiment(ctx context.Context, l *lab, e experiment, write bool) error {
	defer l.stopServers()
	fmt.Printf("## %s\n\n", e.name)
	l.repeatedRounds = 0
	t, err := e.run(ctx, l)
	if errors.Is(err, errNoBinary) {
		fmt.Printf("%v\n\n", err)
		return nil
	}
	if err != nil {
		return err
	}
	if l.repeatedRounds > 0 {
		t.caption += fmt.Sprintf(" %d rounds had no response, and ran again with twice the length.", l.repeatedRounds)
	}
	t.caption += fmt.Sprintf(" Machine: %d cores, %s/%s.", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH)
	fmt.Println(t)
	if !write || e.page == "" {
		return nil
	}
	if err := writeTable(e.page, e.name, t); err != nil {
		return err
	}
	return updateComparison(e.page)
}
