package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/compose"
	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// composeOptions are the flags for -target=compose.
type composeOptions struct {
	nodes      int
	regions    bool
	faults     string
	spell      time.Duration
	sicknesses string
}

func (o *composeOptions) flags(f *flag.FlagSet) {
	f.IntVar(&o.nodes, "nodes", 5, "compose: containers, 3 or 5")
	f.BoolVar(&o.regions, "regions", false,
		"six containers in three zones and a distant non-voter, instead of -nodes; implies -target=compose")
	f.StringVar(&o.faults, "faults", "",
		"compose: kinds of fault, with commas, or brief for those that suit a short run; default: all of "+
			strings.Join(fault.Kinds(), ",")+", and with -regions "+strings.Join(fault.ZoneKinds(), ","))
	f.DurationVar(&o.spell, "spell", 2*time.Minute, "compose: time for which one node stays sick; 0: no sick spells")
	f.StringVar(&o.sicknesses, "sicknesses", "",
		"compose: kinds of sick spell, with commas; default: all of "+strings.Join(fault.Sicknesses(), ","))
}

// briefFaults is the value of -faults that stands for fault.BriefKinds.
const briefFaults = "brief"

func (o *composeOptions) kinds() []string {
	switch {
	case o.faults != briefFaults:
		return list(o.faults)
	case o.regions:
		return append(fault.BriefKinds(), fault.ZoneKinds()...)
	}
	return fault.BriefKinds()
}

func (o *composeOptions) layout() history.Layout {
	if o.regions {
		return fault.Regions()
	}
	return history.Layout{}
}

func (o *composeOptions) check() error {
	if o.nodes != 3 && o.nodes != 5 {
		return fmt.Errorf("-nodes=%d: want 3 or 5", o.nodes)
	}
	if o.spell < 0 {
		return fmt.Errorf("-spell=%s: want 0 (no sick spells) or more", o.spell)
	}
	for _, k := range list(o.sicknesses) {
		if !slices.Contains(fault.Sicknesses(), k) {
			return fmt.Errorf("-sicknesses: no sickness %q; want some of %s", k, strings.Join(fault.Sicknesses(), ", "))
		}
	}
	for _, k := range o.kinds() {
		needsZones := slices.Contains(fault.ZoneKinds(), k)
		if needsZones && !o.regions {
			return fmt.Errorf("-faults=%s needs -regions", k)
		}
		if !needsZones && !slices.Contains(fault.Kinds(), k) {
			return fmt.Errorf("-faults: no kind %q; want some of %s", k, strings.Join(fault.Kinds(), ", "))
		}
		if k == fault.Ring && o.nodes == 3 && o.faults != briefFaults {
			return errors.New("-faults=ring needs -nodes=5: a ring of 3 nodes cuts no link")
		}
	}
	return nil
}

// arguments returns the flags that repeat the run.
func (o *composeOptions) arguments(target string) string {
	if target != "compose" {
		return ""
	}
	s := fmt.Sprintf(" -nodes=%d -spell=%s", o.nodes, o.spell)
	if o.regions {
		s = fmt.Sprintf(" -regions -spell=%s", o.spell)
	}
	if o.sicknesses != "" {
		s += " -sicknesses=" + o.sicknesses
	}
	if o.faults != "" {
		s += " -faults=" + o.faults
	}
	return s
}

// hasSpells reports whether the run has sick spells, which need containers.
func (o *options) hasSpells() bool { return o.target == "compose" && o.compose.spell > 0 }

// newCompose creates a target of containers.
func newCompose(o options, dir string) (target.Target, error) {
	root, err := repositoryRoot()
	if err != nil {
		return nil, err
	}
	say := func(format string, args ...any) { fmt.Fprintf(os.Stderr, "chaos: "+format+"\n", args...) }
	env := map[string]string{}
	for _, variable := range o.serverEnv {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	return compose.New(compose.Config{
		Root: root, Size: o.compose.nodes, Layout: o.compose.layout(), Kinds: o.compose.kinds(),
		Spells: fault.Spells{Length: o.compose.spell, Sicknesses: list(o.compose.sicknesses)},
		Binary: o.binary, Logs: dir, Logf: say, Env: env,
	})
}

func repositoryRoot() (string, error) {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("looking for the root of the repository: %w", err)
	}
	if filepath.Base(strings.TrimSpace(string(gomod))) != "go.mod" {
		return "", errors.New("a run in containers builds the server and its image: start it in a folder of the repository")
	}
	return filepath.Dir(strings.TrimSpace(string(gomod))), nil
}

// list splits text at commas. It returns nil for empty text.
func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}
