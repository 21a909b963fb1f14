package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Stream sends a request that uploads or downloads a file, without a timeout or retries. body, if
// not nil, opens the upload. The caller closes the response's body. Errors are those of Call.
func (c *Client) Stream(
	ctx context.Context, method, path string, body func() (io.ReadCloser, error), size int64,
) (*http.Response, error) {
	target, err := c.url(path, nil)
	if err != nil {
		return nil, err
	}
	return c.streamURL(ctx, method, target, body, size)
}

// Download is Stream for a GET request with parameters. The caller closes the result.
func (c *Client) Download(ctx context.Context, path string, query url.Values) (io.ReadCloser, error) {
	target, err := c.url(path, query)
	if err != nil {
		return nil, err
	}
	resp, err := c.streamURL(ctx, http.MethodGet, target, nil, 0)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

func (c *Client) streamURL(
	ctx context.Context, method, target string, body func() (io.ReadCloser, error), size int64,
) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, nil)
	if err != nil {
		return nil, fmt.Errorf("request: %w", err)
	}
	if err := c.setAuthHeaders(req); err != nil {
		return nil, err
	}
	if body != nil {
		if req.Body, err = body(); err != nil {
			return nil, err
		}
		req.GetBody, req.ContentLength = body, size
		req.Header.Set("Expect", "100-continue") // a refusal then arrives before the upload
		req.Header.Set("Content-Type", "application/octet-stream")
	}
	noTimeout := *c.http
	noTimeout.Timeout = 0
	resp, err := c.send(&noTimeout, req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 400 {
		return resp, nil
	}
	_, err = readResponse(resp, method, target)
	return nil, err
}

// Upload posts a file like Stream, and reads the JSON response.
func (c *Client) Upload(
	ctx context.Context, path string, query url.Values, body func() (io.ReadCloser, error), size int64,
) (*Response, error) {
	target, err := c.url(path, query)
	if err != nil {
		return nil, err
	}
	resp, err := c.streamURL(ctx, http.MethodPost, target, body, size)
	if err != nil {
		return nil, err
	}
	return readResponse(resp, http.MethodPost, resp.Request.URL.String())
}

// PostForm forwards the form of an OIDC provider and discards the response, an HTML page.
func (c *Client) PostForm(ctx context.Context, path string, form url.Values) error {
	target, err := c.url(path, nil)
	if err != nil {
		return err
	}
	rq, err := http.NewRequestWithContext(ctx, http.MethodPost, target, strings.NewReader(form.Encode()))
	if err != nil {
		return fmt.Errorf("request: %w", err)
	}
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	rs, err := c.send(c.http, rq)
	if err != nil {
		return err
	}
	defer rs.Body.Close()
	if rs.StatusCode >= 400 {
		return process.Exit(2, fmt.Errorf("the server rejected the provider's form: %s", rs.Status))
	}
	if _, err := io.Copy(io.Discard, io.LimitReader(rs.Body, 1<<20)); err != nil {
		return process.Exit(2, errors.Join(errors.New("reading the response"), err))
	}
	return nil
}
