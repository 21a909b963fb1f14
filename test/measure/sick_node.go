package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/grovetest"
)

const (
	// normalTime is for how long the load runs before the fault.
	normalTime = 5 * time.Second
	// sickLength is the length of a fault, in units of -d.
	sickLength = 60
)

// sickRows returns the rows of the table, as trials without a product.
func sickRows() []trial {
	rows := []trial{{Victim: aFollower, Fault: noFault}}
	for _, v := range []victim{theLeader, aFollower} {
		for _, f := range []string{"sync-250ms", "sync-2s", "sync-8s", "sync-endless", "cpu", "loss", "cut", auditFault} {
			rows = append(rows, trial{Victim: v, Fault: f})
		}
	}
	return rows
}

// measureSickNode gives each fault to a leader and to a follower of each product.
func measureSickNode(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{"sick node", "fault", "Grove", "Grove, Go client"}}
	products := []product{groveProduct}
	for _, p := range []product{etcdProduct, peerProduct} {
		if l.binaryOf(p) == "" {
			continue
		}
		name, err := l.nameOf(ctx, p)
		if err != nil {
			return nil, err
		}
		products, t.header = append(products, p), append(t.header, name)
	}
	var trials []trial
	for _, p := range products {
		for _, row := range sickRows() {
			if row.Product = p; p != etcdProduct || row.Fault != auditFault {
				trials = append(trials, row)
			}
		}
	}
	trials = l.selectTrials(trials)
	results, err := l.runTrials(ctx, trials)
	if err != nil {
		return nil, err
	}
	for _, row := range sickRows() {
		var cells []string
		for _, row.Product = range products {
			cells = append(cells, sickCells(row, trials, results)...)
		}
		if strings.Join(cells, "") != "" {
			t.add(append([]string{string(row.Victim), faults[row.Fault].title}, cells...)...)
		}
	}
	t.caption = fmt.Sprintf("Each cell is one run of %v. Up to %d clusters of Grove ran side by side, or %d others.%s",
		sickLength*l.duration, l.parallel, l.groupSize(peerProduct), normalCaption(products, trials, results))
	return t, nil
}

// nameOf returns the name and the version of a product other than Grove.
func (l *lab) nameOf(ctx context.Context, p product) (string, error) {
	if p == peerProduct {
		return l.peerName(ctx)
	}
	version, err := output(exec.CommandContext(ctx, l.etcd, "--version"))
	name, _, _ := strings.Cut(string(version), "\n")
	return strings.Replace(name, " Version:", "", 1), err
}

// sickCells returns the cells of one trial, which are empty if it has not run. Only Grove has two.
func sickCells(t trial, trials []trial, results []*trialResult) []string {
	cells := []string{"", ""}
	if i := slices.Index(trials, t); i >= 0 && results[i] == nil {
		cells[0] = notMeasured
	} else if i >= 0 {
		cells = []string{recoveryCell(results[i].Direct), recoveryCell(results[i].GoClient)}
	}
	if t.Product != groveProduct {
		return cells[:1]
	}
	return cells
}

// notMeasured is the cell of a trial that has failed.
const notMeasured = "not measured"

func recoveryCell(h history) string {
	r, after := h.recovery(), "never"
	if !r.never {
		after = fmt.Sprintf("%.1f s", r.after.Seconds())
	}
	return fmt.Sprintf("%s, %s, %.0f %%", after, count(h.failures()), 100*r.slowShare)
}

// normalCaption states the latencies before the faults.
func normalCaption(products []product, trials []trial, results []*trialResult) string {
	var parts []string
	for _, p := range products {
		var h history
		for i, r := range results {
			if r != nil && trials[i].Product == p {
				h = append(h, r.Direct...)
			}
		}
		if len(h) == 0 {
			continue
		}
		parts = append(parts, fmt.Sprintf("%s and %s", millis(h.normalMedian(writeRequest).Seconds()*1000),
			millis(h.normalMedian(readRequest).Seconds()*1000)))
	}
	return " Normal medians of writes and reads, in the order of the products: " + strings.Join(parts, "; ") + "."
}

// playSickNode runs the loads before and during one fault.
func playSickNode(ctx context.Context, t trial, c *trialCluster) (r trialResult, err error) {
	leader, err := c.awaitLeader(ctx)
	if err != nil {
		return r, err
	}
	sick := t.Victim.nodes(leader)[0]
	direct := startPacedLoad(ctx, t.Product.interval(), c.send, nodesBut(sick)...)
	balanced := &pacedLoad{stop: func() {}}
	if t.Product == groveProduct {
		grove, err := client.New(client.Config{Addresses: c.addresses, Token: c.token, Transport: grovetest.Client.Transport})
		if err != nil {
			return r, err
		}
		defer grove.Close()
		balanced = startPacedLoad(ctx, t.Product.interval(), senderOf(grove), anyNode)
	}
	if sleep(ctx, normalTime); !c.leads(ctx, leader) {
		return r, errors.New("the leader has changed before the fault")
	}
	began := time.Now()
	check, err := faults[t.Fault].inject(ctx, c, sick)
	if err != nil {
		return r, err
	}
	err = sleep(ctx, sickLength*t.Unit)
	balanced.stop()
	return trialResult{Direct: direct.finish(began), GoClient: balanced.finish(began)}, errors.Join(err, check())
}

// senderOf uses the Go client. Its writes have no idempotency key, so the client cannot hedge them.
func senderOf(grove *client.Client) sender {
	return func(ctx context.Context, _ int, kind requestKind) (err error) {
		if kind == writeRequest {
			_, err = grove.Write(ctx, createPath, json.RawMessage(createBody), "")
		} else {
			_, err = grove.Read(ctx, lookupPath)
		}
		return err
	}
}
