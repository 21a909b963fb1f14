package client

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// consistencyHeader is checked by every release before it runs a request. Releases that would
// ignore dry_run refuse the value "dry-run". Asking for the version first would not be safe: a load
// balancer may send the next request to another node.
const consistencyHeader = "X-Grove-Consistency"

// DryRun previews a revocation. It fails without effect on a server that has no dry runs.
func (c *Client) DryRun(ctx context.Context, path string, body map[string]any) (*Response, error) {
	return c.previewPut(ctx, "revoked", path, body)
}

// DryRunWrite is DryRun for a write.
func (c *Client) DryRunWrite(ctx context.Context, path string, body map[string]any) (*Response, error) {
	return c.previewPut(ctx, "written", path, body)
}

func (c *Client) previewPut(ctx context.Context, done, path string, body map[string]any) (*Response, error) {
	fields := map[string]any{"dry_run": true}
	maps.Copy(fields, body)
	return c.preview(ctx, done, func(preview *Client) (*Response, error) {
		return preview.Call(ctx, http.MethodPut, path, nil, fields)
	})
}

// DryRunUpload previews a restore. It fails without effect on a server that cannot preview one.
func (c *Client) DryRunUpload(
	ctx context.Context, path string, query url.Values, body func() (io.ReadCloser, error), size int64,
) (*Response, error) {
	dryRun := url.Values{"dry_run": {"true"}}
	maps.Copy(dryRun, query)
	return c.preview(ctx, "restored", func(preview *Client) (*Response, error) {
		return preview.Upload(ctx, path, dryRun, body, size)
	})
}

// preview calls send with a client whose requests only a server with dry runs accepts. done names
// the effect of the real request for error messages.
func (c *Client) preview(ctx context.Context, done string, send func(*Client) (*Response, error)) (*Response, error) {
	preview := c.ForPreparation()
	if err := preview.checkIsGrove(ctx, done); err != nil {
		return nil, err
	}
	preview.SetHeader(consistencyHeader, "dry-run")
	a, err := send(preview)
	switch {
	case isRefusal(err) &&
		(strings.Contains(err.Error(), consistencyHeader) || strings.Contains(err.Error(), "the consistency dry-run")):
		return nil, process.Exit(2,
			fmt.Errorf("this server is too old for a dry run: upgrade it; nothing was %s", done))
	case err == nil && a.Data()["dry_run"] != true:
		return nil, process.Exit(2,
			fmt.Errorf("the server did not confirm the dry run and may have %s: does a proxy remove the header %s?",
				done, consistencyHeader))
	}
	return a, err
}

// checkIsGrove fails for Vault and OpenBao, which ignore both dry_run and consistencyHeader.
func (c *Client) checkIsGrove(ctx context.Context, done string) error {
	if c.PrintsOnly() {
		return nil
	}
	anonymous := *c
	anonymous.SetToken("") // a limited token must not lose a use
	_, err := anonymous.Call(ctx, http.MethodGet, "sys/grove/cluster", nil, nil)
	if isRefusal(err) {
		return fmt.Errorf("a dry run needs a Grove server; nothing was %s: %w", done, err)
	}
	return err
}

// ForPreparation returns a client for the requests that precede the one which a command is about.
// The idempotency key and the response wrapping belong to that request only.
func (c *Client) ForPreparation() *Client {
	plain := *c
	plain.idempotencyKey, plain.WrapTTL = "", ""
	return &plain
}
