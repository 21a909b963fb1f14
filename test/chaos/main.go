package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options are the command-line flags.
type options struct {
	target          string
	duration        time.Duration
	seed            uint64
	clients         int
	rate            int
	skew            time.Duration
	restoreInterval time.Duration // 0 for no restores
	idleEvery       int           // number of faults from one idle phase to the next; 0 for none
	moments         int           // restored from the archive; 0 for no archive
	out             string        // folder for histories and logs
	binary          string        // "" to build it from this module
	serverEnv       []string      // additional variables of server processes; not a flag
	withoutPlugin   bool          // not a flag
	planted         plantedOptions
	judge           judgeOptions
	compose         composeOptions
	sites           bool // plays the loss of a site instead
	quiet           bool
}

// judgeOptions select the history and the promises to check.
type judgeOptions struct {
	file    string // a recorded history; "" for the one of this run
	without string // promises that are not checked
}

// plantedOptions select the planted bugs to run.
type plantedOptions struct {
	run      bool
	only     string // names, with commas; "" for all
	parallel int    // number of bugs that are hunted at the same time
}

func (o *options) parse(args []string, stderr io.Writer) error {
	f := o.flagSet(stderr)
	if err := f.Parse(args); err != nil {
		return err
	}
	given := map[string]bool{}
	f.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if o.compose.regions && !given["target"] {
		o.target = "compose"
	}
	switch {
	case o.compose.regions && (o.target != "compose" || given["nodes"] || o.sites):
		return errors.New("-regions has its own containers: omit -target, -nodes and -sites")
	case f.NArg() > 0:
		return fmt.Errorf("unexpected argument %q; -h lists the flags", f.Arg(0))
	case targets[o.target] == nil:
		return fmt.Errorf("-target=%s: want one of %s", o.target, targetNames())
	case o.clients < 1 || o.clients > 1024:
		return fmt.Errorf("-clients=%d: want 1 to 1024", o.clients)
	case o.rate < 0:
		return fmt.Errorf("-rate=%d: want 0 (no bound) or more", o.rate)
	case o.duration <= 0:
		return fmt.Errorf("-duration=%s: want more than 0", o.duration)
	case o.restoreInterval < 0:
		return fmt.Errorf("-restore-interval=%s: want 0 (no restores) or more", o.restoreInterval)
	case o.moments < 0:
		return fmt.Errorf("-moments=%d: want 0 (no archive) or more", o.moments)
	case o.idleEvery < 0:
		return fmt.Errorf("-idle-every=%d: want 0 (no idle phases) or more", o.idleEvery)
	}
	if err := errors.Join(o.compose.check(), o.planted.check(o.knownBugs())); err != nil {
		return err
	}
	if o.seed == 0 {
		o.seed = uint64(rand.Uint32()) + 1
	}
	return nil
}

// flagSet returns the flags that set o.
func (o *options) flagSet(stderr io.Writer) *flag.FlagSet {
	f := flag.NewFlagSet("chaos", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.target, "target", "process", "kind of cluster to test: "+targetNames())
	f.DurationVar(&o.duration, "duration", time.Minute, "duration of the load and the faults")
	f.Uint64Var(&o.seed, "seed", 0, "seed of the fault schedule and the clients; 0: random")
	f.IntVar(&o.clients, "clients", 18, "number of clients, spread over all nodes")
	f.IntVar(&o.rate, "rate", 600, "steps per second of all clients, each of one or a few requests; 0: no bound")
	f.DurationVar(&o.skew, "skew", 0, "tolerance of deadlines, if it is above the target's own")
	f.DurationVar(&o.restoreInterval, "restore-interval", 30*time.Second,
		"pause between two restores of a backup; 0: no restores")
	f.IntVar(&o.idleEvery, "idle-every", 12, "number of faults from one idle phase to the next; 0: no idle phases")
	f.IntVar(&o.moments, "moments", 100, "number of random moments to restore from the archive; 0: no archive")
	f.StringVar(&o.out, "out", "", "folder for the history and the logs; default: a new one, removed after a good run")
	f.StringVar(&o.binary, "binary", "",
		"path of the server binary: for containers a static one with the tag chaos, with -planted one with the\n"+
			"planted bugs; default: built from this module")
	f.BoolVar(&o.planted.run, "planted", false, "run every planted bug of the target")
	f.StringVar(&o.planted.only, "only", "", "with -planted: run only the bugs with these names, with commas")
	f.IntVar(&o.planted.parallel, "parallel", 1, "with -planted: number of bugs that are hunted at the same time")
	f.StringVar(&o.judge.file, "judge", "", "check this recorded history instead of running a cluster")
	f.StringVar(&o.judge.without, "without", "", "promises to ignore, for example P10,lost")
	f.BoolVar(&o.sites, "sites", false, "destroy a primary in containers, promote its standby, and change back")
	o.compose.flags(f)
	f.BoolVar(&o.quiet, "quiet", false, "do not print progress")
	return f
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var o options
	if err := o.parse(args, stderr); err != nil {
		if !errors.Is(err, flag.ErrHelp) {
			fmt.Fprintln(stderr, "chaos:", err)
		}
		return 2
	}
	good, err := false, error(nil)
	switch {
	case o.judge.file != "":
		good, err = judge(o, stdout)
	case o.sites:
		good, err = loseSite(ctx, o, stdout)
	case o.planted.run:
		good, err = plant(ctx, o, stdout)
	default:
		good, err = chaos(ctx, o, stdout)
	}
	switch {
	case err != nil:
		fmt.Fprintln(stderr, "chaos:", err)
		return 2
	case !good:
		return 1
	}
	return 0
}
