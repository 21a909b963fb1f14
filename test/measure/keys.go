package main

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/tokengrove/grove/test/grovetest"
)

// activeKeys is the number of tokens of each kind that send requests.
const activeKeys = 1000

// measureKeys imports many hashed keys. In the same cluster, it then compares them with ordinary
// tokens, and tokens that track their usage with tokens that do not.
func measureKeys(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	if err := writeKeyRole(ctx, c, "keys", map[string]any{}); err != nil {
		return nil, err
	}
	importTime, err := l.importKeys(ctx, c, "keys", 4)
	if err != nil {
		return nil, err
	}
	imported := l.importedUsers(c)
	ordinary, err := createKeyUsers(ctx, c, false)
	if err != nil {
		return nil, err
	}
	tracked, err := createKeyUsers(ctx, c, true)
	if err != nil {
		return nil, err
	}
	t := &table{header: []string{"", "ordinary tokens", "these keys", "ratio"}, caption: fmt.Sprintf(
		"The import of %s hashed keys took %s. %s", count(l.size), millis(importTime), l.roundsCaption())}
	for _, row := range []struct {
		name     string
		workload userWorkload
		keys     *userCluster
	}{
		{"checks per second by imported keys", checkFolder, imported},
		{"lookups per second by keys that track their usage", lookUpSelf, tracked},
	} {
		var results [2]samples
		for turn := range 2 * l.rounds {
			i := (turn + turn/2) % 2 // no kind is always the first
			rate, err := []*userCluster{ordinary, row.keys}[i].rate(ctx, row.workload, l.duration)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", row.name, err)
			}
			results[i].add(rate)
		}
		t.add(row.name, medianWithRange(results[0]), medianWithRange(results[1]), ratio(results[1], results[0]))
	}
	return t, nil
}

func foreignKey(n int) string { return fmt.Sprintf("sk_live_%032d", n) }

// importedUsers returns activeKeys of the imported keys, evenly spread.
func (l *lab) importedUsers(c *grovetest.Cluster) *userCluster {
	imported := &userCluster{Cluster: c}
	for i := range activeKeys {
		imported.users = append(imported.users, user{name: "key", token: foreignKey(i * (l.size / activeKeys))})
	}
	return imported
}

func writeAsRoot(ctx context.Context, c *grovetest.Cluster, path string, body map[string]any) error {
	if r, err := c.Nodes[0].Call(ctx, http.MethodPost, path, c.Root, body); err != nil || r.Status != http.StatusNoContent {
		return fmt.Errorf("writing %s: status %d, %v", path, r.Status, err)
	}
	return nil
}

// writeKeyRole writes a role for orphans that pass checkFolder, with further fields.
func writeKeyRole(ctx context.Context, c *grovetest.Cluster, name string, fields map[string]any) error {
	fields["allowed_policies"], fields["orphan"] = "keys", true
	return errors.Join(
		writeAsRoot(ctx, c, "sys/policies/acl/keys", map[string]any{"policy": `path "app/users/*" { capabilities = ["read"] }`}),
		writeAsRoot(ctx, c, "auth/token/roles/"+name, fields))
}

// importKeys returns the milliseconds that `grove token import` takes.
func (l *lab) importKeys(ctx context.Context, c *grovetest.Cluster, role string, perCustomer int) (float64, error) {
	name := filepath.Join(l.dir, "keys.csv")
	if err := writeKeyFile(name, l.size, perCustomer); err != nil {
		return 0, err
	}
	return timed(func() error {
		_, err := output(l.client(ctx, targetOf(c), "token", "import", "-role="+role, name))
		return err
	})
}

func writeKeyFile(name string, keys, perCustomer int) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	w := bufio.NewWriter(file)
	fmt.Fprintln(w, "sha256,name,meta.customer")
	for i := range keys {
		fmt.Fprintf(w, "%x,key-%d,%d\n", sha256.Sum256([]byte(foreignKey(i))), i, i/perCustomer)
	}
	return w.Flush()
}

// createKeyUsers creates tokens with the role and the fields of the imported keys.
func createKeyUsers(ctx context.Context, c *grovetest.Cluster, trackUsage bool) (*userCluster, error) {
	users := make([]user, activeKeys)
	return &userCluster{Cluster: c, users: users}, inParallel(func(client int) error {
		for i := client; i < len(users); i += userClients {
			r, err := c.Nodes[0].Call(ctx, http.MethodPost, "auth/token/create/keys", c.Root, map[string]any{
				"display_name": fmt.Sprint("key-", i), "meta": map[string]string{"customer": strconv.Itoa(i / 4)},
				"track_usage": trackUsage,
			})
			if err != nil || r.Status != http.StatusOK {
				return fmt.Errorf("creating a token: status %d, %v", r.Status, err)
			}
			users[i] = user{name: "key", token: r.Text("auth", "client_token")}
		}
		return nil
	})
}
