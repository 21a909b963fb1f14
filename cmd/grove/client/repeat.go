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

// errSendAlone means that only a single request can serve a part, which has had no effect.
var errSendAlone = errors.New("the request cannot be combined")

// Repeat posts the same body up to n times, as far as one combined request takes it. It returns the
// successful responses, also with an error. Without an error, there is at least one. The client must have
// no idempotency key.
func (c *Client) Repeat(ctx context.Context, n int, path string, body map[string]any) ([]*Response, error) {
	if !c.repeatsAlone {
		responses, err := c.repeatCombined(ctx, n, path, body)
		if c.repeatsAlone = err == errSendAlone; !c.repeatsAlone {
			return responses, err
		}
	}
	response, err := c.Call(ctx, http.MethodPost, path, nil, body)
	if err != nil {
		return nil, err
	}
	return []*Response{response}, nil
}

func (c *Client) repeatCombined(ctx context.Context, n int, path string, body map[string]any) ([]*Response, error) {
	token, err := c.currentToken()
	if err != nil {
		return nil, err
	}
	part, err := json.Marshal(map[string]any{"path": path, "token": token, "body": body})
	if err != nil {
		return nil, fmt.Errorf("encoding the request: %w", err)
	}
	if n = min(n, api.MaxCombinedRequests, maxCombinedBytes/(len(part)+len(","))); n == 0 {
		return nil, errSendAlone
	}
	parts := map[string][]json.RawMessage{"requests": slices.Repeat([]json.RawMessage{part}, n)}
	whole, err := c.Call(ctx, http.MethodPost, "sys/grove/requests", nil, parts)
	if whole != nil && (whole.status == http.StatusNotFound || whole.status == http.StatusForbidden) {
		return nil, errSendAlone // the server lacks the route, or a proxy blocks it
	}
	if err != nil {
		return nil, err
	}
	return splitResponses(whole.Body)
}

func splitResponses(body []byte) (successes []*Response, failure error) {
	var whole struct {
		Responses []struct {
			Status   int
			TooLarge bool `json:"too_large"`
			Headers  http.Header
			Body     json.RawMessage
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
		switch {
		case part.Status != http.StatusServiceUnavailable:
			failure = cmp.Or(failure, err)
		case part.TooLarge:
			overload = errSendAlone
		default: // it had no effect, so the next request repeats it
			overload = err
		}
	}
	if len(successes) == 0 {
		failure = cmp.Or(failure, overload)
	}
	return successes, failure
}
