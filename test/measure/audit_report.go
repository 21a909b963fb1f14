package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// auditBytesPerObject makes the default of -size a file of 1 GB.
const auditBytesPerObject = 1000

// measureAuditReport compares `grove incident report` with jq, on two sizes of an audit file.
func measureAuditReport(ctx context.Context, l *lab) (*table, error) {
	cluster, err := l.startAudited(ctx)
	if err != nil {
		return nil, err
	}
	stolen, theft, traffic, err := l.recordTheft(ctx, cluster)
	if err != nil {
		return nil, err
	}
	t := &table{
		header:  []string{"audit file", "`jq .request.path`", "`grove incident report`", "times as fast", "memory of the report"},
		caption: fmt.Sprintf("Each figure is the median of %d rounds.", l.rounds),
	}
	file := cluster.auditFile + ".large"
	defer os.Remove(file)
	for _, size := range []int{l.size * auditBytesPerObject / 10, l.size * auditBytesPerObject} {
		if err := writeAuditFile(file, theft, traffic, size); err != nil {
			return nil, err
		}
		var jq, report, memory samples
		for range l.rounds {
			var out strings.Builder
			cmd := l.client(ctx, cluster, "incident", "report", "-token="+stolen, file)
			cmd.Stdout = &out
			if err := errors.Join(runSampled(cmd, &report, &memory),
				runSampled(exec.CommandContext(ctx, "jq", ".request.path", file), &jq, new(samples))); err != nil {
				return nil, err
			}
			if !strings.Contains(out.String(), "shop/stolen") {
				return nil, fmt.Errorf("the report lacks the stolen secret: %s", &out)
			}
		}
		t.add(count(size/1e6)+" MB", millis(jq.median()), millis(report.median()), ratio(jq, report),
			count(memory.median()/1e6)+" MB")
	}
	return t, nil
}

// recordTheft returns a token, the records up to its read of a secret, and those of other requests.
func (l *lab) recordTheft(ctx context.Context, t target) (stolen string, theft, traffic []byte, err error) {
	run := func(token, command string) string {
		caller := t
		caller.token = token
		out, failure := output(l.client(ctx, caller, strings.Fields(command)...))
		err = errors.Join(err, failure)
		return strings.TrimSpace(string(out))
	}
	run(t.token, "secrets enable -path=shop kv-v2")
	run(t.token, "kv put shop/stolen password=1")
	stolen = run(t.token, "token create -field=token")
	run(stolen, "kv get shop/stolen")
	theft, firstErr := os.ReadFile(t.auditFile)
	other := run(t.token, "token create -field=token")
	run(other, "kv put shop/other user=shop password=2")
	run(other, "kv get shop/other")
	run(other, "token lookup")
	all, secondErr := os.ReadFile(t.auditFile)
	return stolen, theft, bytes.TrimPrefix(all, theft), errors.Join(err, firstErr, secondErr)
}

// writeAuditFile repeats the traffic with new sequence numbers, so that no record counts as a duplicate.
func writeAuditFile(name string, theft, traffic []byte, size int) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	w, parts := bufio.NewWriterSize(f, 1<<20), regexp.MustCompile(`"sequence":\d+`).Split(string(traffic), -1)
	w.Write(theft) // Flush returns the errors
	for sequence := bytes.Count(theft, []byte(`"sequence":`)); size > 0; size -= len(traffic) {
		w.WriteString(parts[0])
		for _, part := range parts[1:] {
			sequence++
			w.WriteString(`"sequence":` + strconv.Itoa(sequence) + part)
		}
	}
	return errors.Join(w.Flush(), f.Close())
}

// runSampled adds the milliseconds and the largest resident size of a command.
func runSampled(cmd *exec.Cmd, times, memory *samples) error {
	start, done, peak := time.Now(), make(chan error, 1), int64(0)
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			times.add(time.Since(start).Seconds() * 1000)
			memory.add(float64(peak))
			return err
		case <-time.After(20 * time.Millisecond):
			size, _ := residentBytes(cmd.Process.Pid) // the process may just have ended
			peak = max(peak, size)
		}
	}
}
