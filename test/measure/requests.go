package main

import (
	"context"
	"fmt"
	"slices"
)

// measureRequests compares one node and three with the baseline. Three nodes also run with an audit
// device and with TLS, and with -peer, three nodes of Vault or OpenBao take part.
func measureRequests(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{"workload", "clients", "baseline, requests a second"}, caption: l.roundsCaption()}
	baseline, err := l.startBaseline(ctx)
	if err != nil {
		return nil, err
	}
	targets := []target{baseline}
	for _, setup := range l.requestSetups() {
		started, err := setup.start(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", setup.name, err)
		}
		targets, t.header = append(targets, started), append(t.header, setup.name)
	}
	l.requestRates = map[load][]throughput{}
	for _, ld := range []load{
		{"lookup", 32}, {"gateway", 32}, {"create", 32}, {"use", 32}, {"renew", 32}, {"revoke", 32}, {"login", 32},
		{"create", 1}, {"create", 256},
	} {
		if !l.selects(ld) {
			continue
		}
		able := targets
		if ld.workload == "gateway" && l.peer != "" { // the peer has no such checks
			able = targets[:len(targets)-1]
		}
		r, err := l.alternate(ctx, ld, able)
		if err != nil {
			return nil, err
		}
		l.requestRates[ld] = r
		row := []string{ld.workload, count(ld.clients), count(r[0].rate.median())}
		for _, server := range r[1:] {
			row = append(row, fmt.Sprintf("%s, p99 %s", ratio(server.rate, r[0].rate), millis(server.p99.median())))
		}
		t.add(append(row, make([]string, len(targets)-len(able))...)...)
	}
	return t, nil
}

// selects reports whether -only includes a load.
func (l *lab) selects(ld load) bool {
	return len(l.only) == 0 || slices.Contains(l.only, fmt.Sprintf("%s-%d", ld.workload, ld.clients))
}

// Columns of measureRequests. The baseline is the first.
const (
	plainColumn   = 2
	auditedColumn = 3
	peerColumn    = 5
)

// requestSetup is one column of measureRequests.
type requestSetup struct {
	name  string
	start func(context.Context) (target, error)
}

func (l *lab) requestSetups() []requestSetup {
	plain := func(nodes int) func(context.Context) (target, error) {
		return func(ctx context.Context) (target, error) {
			c, err := l.startCluster(ctx, l.grove, nodes)
			if err != nil {
				return target{}, err
			}
			return targetOf(c), nil
		}
	}
	setups := []requestSetup{
		{"1 node", plain(1)}, {"3 nodes", plain(3)}, {"3 nodes, audit file", l.startAudited},
		{"3 nodes, TLS", l.startWithTLS},
	}
	if l.peer == "" {
		return setups
	}
	return append(setups, requestSetup{"3 nodes of the peer", func(ctx context.Context) (target, error) {
		t, _, err := l.startPeer(ctx)
		t.unprofiled, t.flags = true, []string{"-tokens=100", "-keep"} // no revocation runs on into the next load
		return t, err
	}})
}

// measurePrevious compares two builds of Grove, to find out whether a change has cost throughput.
func measurePrevious(ctx context.Context, l *lab) (*table, error) {
	if l.previous == "" {
		return nil, errNoBinary
	}
	var targets []target
	for _, binary := range []string{l.previous, l.grove} {
		c, err := l.startCluster(ctx, binary, 3)
		if err != nil {
			return nil, err
		}
		targets = append(targets, targetOf(c))
	}
	return l.compareRates(ctx, targets, "previous build", "this build")
}

// compareRates returns the rates of two named targets, and their ratio.
func (l *lab) compareRates(ctx context.Context, targets []target, first, second string) (*table, error) {
	t := &table{header: []string{"3 nodes, 32 clients", first, second, "ratio"}, caption: l.roundsCaption()}
	for _, workload := range []string{"lookup", "create", "use"} {
		r, err := l.alternate(ctx, load{workload, 32}, targets)
		if err != nil {
			return nil, err
		}
		t.add(workload, count(r[0].rate.median()), count(r[1].rate.median()), ratio(r[1].rate, r[0].rate))
	}
	return t, nil
}
