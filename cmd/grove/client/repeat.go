package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	api "github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxCombinedBytes leaves room for the text around the parts of a combined request.
const maxCombinedBytes = 63 << 10

// Repeat posts the same body up to n times, as far as one combined request takes it. It returns the
// successful responses, also with an error. Without an error, there is at least one.
func (c *Client) Repeat(ctx context.Context, n int, path string, body map[string]any) ([]*Response, error) {
	if c.idempotencyKey != "" {
		return nil, errors.New("an idempotency key stands for one request, and cannot be used for many")
	}
	part, err := json.Marshal(map[string]any{"path": path, "token": c.Token, "body": body})
	if err != nil {
		return nil, fmt.Errorf("encoding the request: %w", err)
	}
	n = min(n, api.MaxCombinedRequests, max(1, maxCombinedBytes/(len(part)+len(","))))
	parts := map[string][]json.RawMessage{"requests": slices.Repeat([]json.RawMessage{part}, n)}
	whole, err := c.Call(ctx, http.MethodPost, "sys/grove/requests", nil, parts)
	if whole != nil && (whole.status == http.StatusNotFound || whole.status == http.StatusForbidden) {
		return nil, fmt.Errorf("the server takes no combined requests, which need Grove 0.6.0: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return splitResponses(whole.Body)
}

func splitResponses(body []byte) (successes []*Response, failure error) {
	var whole struct {
		Responses []struct {
			Status  int
			Headers http.Header
			Body    json.RawMessage
		}
	}
	if json.Unmarshal(body, &whole) != nil || len(whole.Responses) == 0 {
		return nil, errors.New("the answer of the server has no responses")
	}
	var overload error
	for _, part := range whole.Responses {
		a := &Response{status: part.Status, Body: part.Body, Advice: part.Headers[wire.WarningHeader]}
		d := json.NewDecoder(bytes.NewReader(part.Body))
		if d.UseNumber(); part.Status == http.StatusOK && d.Decode(&a.Fields) == nil {
			successes = append(successes, a)
			continue
		}
		var refusal struct{ Errors []string }
		_ = json.Unmarshal(part.Body, &refusal) // the status is the least that it tells
		err := fmt.Errorf("status %d: %s", part.Status, strings.TrimSpace(strings.Join(refusal.Errors, "; ")))
		if part.Status == http.StatusServiceUnavailable { // it had no effect, so the next request repeats it
			overload = err
		} else {
			failure = cmp.Or(failure, err)
		}
	}
	if len(successes) == 0 {
		failure = cmp.Or(failure, overload)
	}
	return successes, failure
}
