package postgresql

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// readOnlyCount is the key of a context's value that counts the read-only connections of a call.
type readOnlyCount struct{}

// rotateHosts makes a new connection start at the next host, and at the next address of a name, for each read-only
// connection of its call. The driver's target_session_attrs would not do: it finds no primary behind a balancer,
// and under sslmode=prefer it repeats the login at a replica without TLS.
func rotateHosts(ctx context.Context, conn *pgconn.Config) {
	steps, _ := ctx.Value(readOnlyCount{}).(int)
	var hosts [][]*pgconn.FallbackConfig // the attempts of each host, with and without TLS
	for _, attempt := range attempts(conn) {
		last := len(hosts) - 1
		if last >= 0 && hosts[last][0].Host == attempt.Host && hosts[last][0].Port == attempt.Port {
			hosts[last] = append(hosts[last], attempt)
		} else {
			hosts = append(hosts, []*pgconn.FallbackConfig{attempt})
		}
	}
	setAttempts(conn, slices.Concat(rotate(hosts, steps)...))
	lookup := conn.LookupFunc
	conn.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addresses, err := lookup(ctx, host)
		return rotate(addresses, steps/len(hosts)), err
	}
}

func rotate[T any](list []T, steps int) []T {
	first := steps % max(1, len(list))
	return slices.Concat(list[first:], list[:first])
}

// attempts returns the ways to connect, in the order in which the driver tries them.
func attempts(conn *pgconn.Config) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: conn.Host, Port: conn.Port, TLSConfig: conn.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, conn.Fallbacks...)
}

func setAttempts(conn *pgconn.Config, all []*pgconn.FallbackConfig) {
	conn.Host, conn.Port, conn.TLSConfig = all[0].Host, all[0].Port, all[0].TLSConfig
	conn.Fallbacks = all[1:]
}
