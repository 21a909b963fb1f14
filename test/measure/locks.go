package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

// measureLocks runs BenchmarkWriteUnderFilters, which builds the server from the checkout.
func measureLocks(ctx context.Context, l *lab) (*table, error) {
	out, err := output(exec.CommandContext(ctx, "go", "test", "./test/e2e", "-vet=off", "-run=^$",
		"-bench=WriteUnderFilters", fmt.Sprintf("-benchtime=%dx", l.rounds)))
	if err != nil {
		return nil, err
	}
	t := &table{header: []string{""}, caption: fmt.Sprintf("The conditions alternated in %d rounds.", l.rounds)}
	row := []string{"median write of the other client"}
	for _, condition := range []string{"alone", "plain", "large", "locks", "worst"} {
		found := regexp.MustCompile(`([0-9.]+) ms-` + condition).FindSubmatch(out)
		if found == nil {
			return nil, fmt.Errorf("the benchmark has no figure for %q: %s", condition, out)
		}
		ms, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return nil, err
		}
		t.header, row = append(t.header, condition), append(row, millis(ms))
	}
	t.add(row...)
	return t, nil
}
