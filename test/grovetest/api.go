package grovetest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"time"
)

// Client sends the requests of Call.
var Client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// Response is a response of the API.
type Response struct {
	Status int
	Body   map[string]any
	Raw    string
}

// Text returns the string in the body that the keys lead to, "" if there is none.
func (r Response) Text(keys ...string) string {
	var v any = r.Body
	for _, k := range keys {
		m, _ := v.(map[string]any)
		v = m[k]
	}
	s, _ := v.(string)
	return s
}

// Call sends a request once, with a body in JSON unless it is nil. path begins after /v1/.
func (n *Node) Call(ctx context.Context, method, path, token string, body any) (Response, error) {
	return n.CallWithHeader(ctx, method, path, token, nil, body)
}

// CallWithHeader is Call with additional headers.
func (n *Node) CallWithHeader(
	ctx context.Context, method, path, token string, header http.Header, body any,
) (Response, error) {
	r, err := n.CallRaw(ctx, method, path, token, header, body)
	json.Unmarshal([]byte(r.Raw), &r.Body) // proxy errors and empty bodies are not JSON
	return r, err
}

// CallRaw is CallWithHeader without the decoding of Response.Body, which can cost more than the server's work.
func (n *Node) CallRaw(
	ctx context.Context, method, path, token string, header http.Header, body any,
) (Response, error) {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return Response{}, err
		}
	}
	// The body cannot be rewound, so net/http does not resend it when a connection breaks.
	req, err := http.NewRequestWithContext(ctx, method, n.URL+"/v1/"+path, struct{ io.Reader }{bytes.NewReader(text)})
	if err != nil {
		return Response{}, err
	}
	maps.Copy(req.Header, header)
	if token != "" {
		req.Header.Set("X-Vault-Token", token)
	}
	resp, err := cmp.Or(n.Client, Client).Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err != nil {
		return Response{}, err
	}
	return Response{Status: resp.StatusCode, Raw: string(text)}, nil
}

// get is Call with a short timeout, for polling. ok is true for status 200.
func (n *Node) get(ctx context.Context, path, token string) (r Response, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := n.Call(ctx, http.MethodGet, path, token, nil)
	return r, err == nil && r.Status == http.StatusOK
}
