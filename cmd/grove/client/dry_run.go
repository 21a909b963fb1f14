package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// consistencyHeader is checked by every release before it runs a request. Releases that would
// ignore dry_run refuse the value "dry-run". Asking for the version first would not be safe: a load
// balancer may send the next request to another node.
const consistencyHeader = "X-Grove-Consistency"

// DryRun previews a revocation. It fails without effect on a server that has no dry runs.
func (c *Client) DryRun(ctx context.Context, path string, body map[string]any) (*Response, error) {
	preview := *c
	preview.idempotencyKey, preview.WrapTTL = "", "" // both belong to the real request
	if err := preview.checkIsGrove(ctx); err != nil {
		return nil, err
	}
	preview.header = http.Header{}
	maps.Copy(preview.header, c.header)
	preview.header.Set(consistencyHeader, "dry-run")
	fields := map[string]any{"dry_run": true}
	maps.Copy(fields, body)
	a, err := preview.Call(ctx, http.MethodPut, path, nil, fields)
	switch {
	case isRefusal(err) && strings.Contains(err.Error(), consistencyHeader):
		return nil, process.Exit(2, errors.New("this server is too old for a dry run: upgrade it; nothing was revoked"))
	case err == nil && a.Data()["dry_run"] != true:
		return nil, process.Exit(2, fmt.Errorf("the server did not confirm the dry run and may have revoked: does a proxy remove the header %s?", consistencyHeader))
	}
	return a, err
}

// checkIsGrove fails for Vault and OpenBao, which ignore both dry_run and consistencyHeader.
func (c *Client) checkIsGrove(ctx context.Context) error {
	if _, printsOnly := c.http.Transport.(*curlPrinter); printsOnly {
		return nil
	}
	anonymous := *c
	anonymous.Token = "" // a limited token must not lose a use
	_, err := anonymous.Call(ctx, http.MethodGet, "sys/grove/cluster", nil, nil)
	if isRefusal(err) {
		return fmt.Errorf("a dry run needs a Grove server; nothing was revoked: %w", err)
	}
	return err
}
