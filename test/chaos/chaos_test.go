package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/chaos/check"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestShortRun runs chaos for twenty seconds. It ignores P10, which scripts/chaos checks: on an
// overloaded machine the servers may lose their majority without any fault.
func TestShortRun(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes and breaks them for twenty seconds")
	}
	t.Parallel()
	bin, err := grovetest.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := run(t.Context(), []string{"-target=process", "-duration=20s", "-seed=4", "-clients=12", "-rate=200", "-restore-interval=8s", "-idle-every=0", "-moments=10", "-without=P10", "-quiet", "-binary=" + bin}, &out, &out)
	t.Log(out.String())
	if code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestPlantedBugsApply(t *testing.T) {
	t.Parallel()
	overlay, err := overlayOf(slices.Concat(bugs, spellBugs, regionBugs, siteBugs))
	if err != nil {
		t.Fatal(err)
	}
	if err := overlay.TypeCheck(); err != nil {
		t.Error(err)
	}
	if err := overlay.Edit("typo", "fsm/features.go", "members.Feature,", "PLANTED,"); err != nil {
		t.Fatal(err)
	}
	if overlay.TypeCheck() == nil {
		t.Error("an edit with a type error passes")
	}
}

// TestArguments checks that the error for an invalid flag lists the allowed values.
func TestArguments(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"want one of":         {"-target=cloud"},
		"want 1 to 1024":      {"-clients=0"},
		"want 0 (no bound)":   {"-rate=-1"},
		"want more than 0":    {"-duration=0s"},
		"unexpected":          {"now"},
		"needs -nodes=5":      {"-nodes=3", "-faults=ring"},
		"needs -regions":      {"-faults=kill-zone"},
		"its own containers":  {"-regions", "-nodes=3"},
		"no planted bug":      {"-planted", "-only=free-read,free-lunch"},
		"needs -planted":      {"-only=free-read"},
		"want 1 or more":      {"-planted", "-parallel=0"},
		"has no planted bugs": {"-planted", "-binary=main.go", "-out=" + t.TempDir()},
		"no restores":         {"-restore-interval=-1s"},
		"no archive":          {"-moments=-1"},
		"no idle phases":      {"-idle-every=-1"},
		"no sick spells":      {"-spell=-1s"},
		"no sickness":         {"-sicknesses=kill"},
		"no such file":        {"-judge=/nowhere"},
		"not defined: -what":  {"-what"},
	} {
		var out, errs bytes.Buffer
		if code := run(t.Context(), args, &out, &errs); code != 2 || !strings.Contains(errs.String(), want) {
			t.Errorf("%v: exit code %d, %q; want 2 and %q", args, code, errs.String(), want)
		}
	}
}

// TestReportShowsViolationsOnce also checks that a late violation of another promise is shown.
func TestReportShowsViolationsOnce(t *testing.T) {
	t.Parallel()
	var r check.Report
	for i := range shownViolations + 1 {
		r.Violations = append(r.Violations, check.Violation{Promise: "P1", Token: history.Token(i)})
	}
	r.Violations = append(r.Violations, check.Violation{Promise: "P2"})
	var out strings.Builder
	report(&out, &history.History{}, &r)
	for _, want := range []string{"P1: token 0:", "P1: token 1:", "P2: token 0:", "and 2 more"} {
		if n := strings.Count(out.String(), want); n != 1 {
			t.Errorf("%q appears %d times, want once:\n%s", want, n, &out)
		}
	}
}
