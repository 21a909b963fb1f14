// Command conformance runs the conformance suite, and judges its results. With -inside, the suite runs in a
// new namespace, as that namespace's administrator.
//
//	conformance -suite=BINARY -addr=http://127.0.0.1:8200 -token=ROOT_TOKEN [-inside]
//
// Contract: it succeeds if exactly the cases in differs.txt fail, and inside a namespace also those in
// needs_root.txt. It leaves its data behind, so it suits only a throw-away cluster.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"

	"github.com/hashicorp/vault/api"
)

func main() {
	suite := flag.String("suite", "", "binary of the conformance suite")
	addr := flag.String("addr", "http://127.0.0.1:8200", "address of the server")
	token := flag.String("token", "root", "root token")
	inside := flag.Bool("inside", false, "run inside a namespace")
	flag.Parse()
	run := runInRoot
	if *inside {
		run = runInNamespace
	}
	if err := run(context.Background(), *suite, *addr, *token, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runInRoot(ctx context.Context, suite, addr, rootToken string, args []string) error {
	results, err := runSuite(ctx, suite, addr, rootToken, args)
	if err != nil {
		return err
	}
	return judge(os.Stdout, results, parseList(differs))
}

func runInNamespace(ctx context.Context, suite, addr, rootToken string, args []string) error {
	server, err := url.Parse(addr)
	if err != nil {
		return err
	}
	name := "suite-" + rand.Text()
	admin, err := createNamespace(addr, rootToken, name)
	if err != nil {
		return fmt.Errorf("creating the namespace: %w", err)
	}
	proxy := startProxy(server, name, rootToken)
	defer proxy.Close()

	results, err := runSuite(ctx, suite, proxy.URL, admin, args)
	if err != nil {
		return err
	}
	return judge(os.Stdout, results, parseList(differs+needsRoot))
}

// runSuite passes args on to the suite.
func runSuite(ctx context.Context, suite, addr, token string, args []string) ([]result, error) {
	cmd := exec.CommandContext(ctx, suite, append([]string{"-json", "-addr", addr, "-token", token}, args...)...)
	cmd.Stderr = os.Stderr
	output, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() != 1) {
		return nil, fmt.Errorf("running the suite: %w", err) // 1 means that a case has failed
	}
	results, err := decodeResults(output)
	if err != nil {
		return nil, fmt.Errorf("reading the results of the suite: %w", err)
	}
	return results, nil
}

// createNamespace returns the token of the namespace's administrator.
func createNamespace(addr, rootToken, name string) (string, error) {
	client, err := api.NewClient(&api.Config{Address: addr})
	if err != nil {
		return "", err
	}
	client.SetToken(rootToken)
	client.ClearNamespace()
	const everything = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`
	var last *api.Secret
	for _, w := range []struct {
		path string
		data map[string]any
	}{
		{"sys/namespaces/" + name, nil},
		{"sys/grove/namespace-limits/" + name, map[string]any{"rate": 100_000}}, // the cases run at full speed
		{name + "/sys/policies/acl/admin", map[string]any{"policy": everything}},
		{name + "/auth/token/create-orphan", map[string]any{"policies": []string{"admin"}}},
	} {
		if last, err = client.Logical().Write(w.path, w.data); err != nil {
			return "", err
		}
	}
	return last.TokenID()
}

// result is the outcome of one case.
type result struct {
	ID       string
	Pass     bool
	Failures []string
}

// decodeResults fails unless the output ends with the totals of all its cases.
func decodeResults(output []byte) (results []result, _ error) {
	for d := json.NewDecoder(bytes.NewReader(output)); ; {
		var line struct {
			result
			Passed, Failed int
		}
		switch err := d.Decode(&line); {
		case errors.Is(err, io.EOF):
			return nil, errors.New("the totals are missing")
		case err != nil:
			return nil, err
		case line.ID != "":
			results = append(results, line.result)
		case len(results) == 0 || line.Passed+line.Failed != len(results):
			return nil, fmt.Errorf("%d cases were reported, and the totals count %d", len(results), line.Passed+line.Failed)
		default:
			return results, nil
		}
	}
}
