package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

var scenarios = slices.Concat(pkiScenarios, sshScenarios, transitScenarios)

// options are the flags of the command.
type options struct {
	grove, peer  server
	seed         uint64
	count        int
	only, single string
}

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	var o options
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.StringVar(&o.grove.address, "grove", "", "URL of Grove")
	flags.StringVar(&o.peer.address, "peer", "", "URL of the peer")
	flags.StringVar(&o.grove.token, "grove-token", "root", "root token of Grove")
	flags.StringVar(&o.peer.token, "peer-token", "root", "root token of the peer")
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the cases")
	flags.IntVar(&o.count, "n", 6000, "number of different cases")
	flags.StringVar(&o.only, "only", "", "play only the scenarios with this prefix, such as pki or ssh/host")
	flags.StringVar(&o.single, "case", "", "play one case, as a report prints it")
	if flags.Parse(args) != nil {
		return 2
	}
	r, err := compareServers(o)
	if err != nil {
		fmt.Fprintln(stderr, "compare:", err)
		return 2
	}
	r.write(stdout)
	if err := r.failure(); err != nil {
		fmt.Fprintln(stderr, "compare:", err)
		return 1
	}
	return 0
}

func compareServers(o options) (report, error) {
	if o.grove.address == "" || o.peer.address == "" {
		return report{}, errors.New("-grove and -peer must be the URLs of two development servers")
	}
	cases, err := o.cases()
	if err != nil {
		return report{}, err
	}
	s := newSession(o.grove, o.peer)
	s.logIn()
	s.setUpPKI()
	s.setUpSSH()
	s.mount("transit", "transit")
	if s.err != nil {
		return report{}, s.close()
	}
	r := s.playAll(cases)
	return r, s.close()
}

func (o options) cases() ([]testCase, error) {
	if o.single != "" {
		c, err := parseCase(o.single)
		return []testCase{c}, err
	}
	selected := slices.DeleteFunc(slices.Clone(scenarios),
		func(s scenario) bool { return !strings.HasPrefix(s.name, o.only) })
	if len(selected) == 0 || o.count < 1 {
		return nil, fmt.Errorf("-only=%q and -n=%d select no case", o.only, o.count)
	}
	return generate(selected, o.seed, o.count), nil
}

// parseCase is the inverse of testCase.String.
func parseCase(text string) (testCase, error) {
	name, fields, _ := strings.Cut(text, " ")
	i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
	if i < 0 {
		return testCase{}, fmt.Errorf("-case: unknown scenario %q", name)
	}
	c := testCase{scenario: scenarios[i]}
	if err := json.Unmarshal([]byte(fields), &c.inputs); err != nil {
		return testCase{}, fmt.Errorf("-case: the inputs must be a JSON object: %w", err)
	}
	return c, nil
}
