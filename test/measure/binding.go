package main

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
)

// measureBinding compares lookups by bound and unbound tokens, on one cluster and with one client
// certificate. The tokens of a load inherit the binding of the token that starts it.
func measureBinding(ctx context.Context, l *lab) (*table, error) {
	cluster, err := l.startWithTLS(ctx)
	if err != nil {
		return nil, err
	}
	certificate, key := filepath.Join(l.dir, "client.pem"), filepath.Join(l.dir, "client.key")
	if err := writeLoopbackCertificate(certificate, key); err != nil {
		return nil, err
	}
	flags := append([]string{"-client-cert=" + certificate, "-client-key=" + key}, cluster.flags...)
	targets := [2]target{cluster, cluster}
	for i, bind := range []bool{false, true} {
		create := []string{"token", "create", "-field=token", "-bind-certificate=" + strconv.FormatBool(bind)}
		id, err := output(l.client(ctx, cluster, append(create, flags...)...))
		if err != nil {
			return nil, err
		}
		targets[i].token = strings.TrimSpace(string(id))
	}
	var rates [2]samples
	for turn := range 2 * l.rounds {
		i := (turn + turn/2) % 2 // no kind is always the first
		r, err := l.benchRound(ctx, targets[i], load{"lookup", 32}, flags...)
		if err != nil {
			return nil, err
		}
		rates[i].add(r.Rate)
	}
	t := &table{header: []string{"3 nodes, TLS, 32 clients", "unbound", "bound", "ratio"}, caption: l.roundsCaption()}
	t.add("lookups per second", medianWithRange(rates[0]), medianWithRange(rates[1]), ratio(rates[1], rates[0]))
	return t, nil
}
