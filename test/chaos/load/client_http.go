package load

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/combined"
)

// requestTimeout is the time limit of a request. It is longer than the time limit of the server.
const requestTimeout = 35 * time.Second

// transport sends requests to nodes.
type transport struct {
	nodes   []target.Node
	clients []*http.Client
	// localClients are separate, so that a combined request has parts for one listener only.
	localClients []*http.Client
}

// newTransport returns a transport that, with combine, sends a third of the checks and token operations as
// parts of combined requests.
func newTransport(nodes []target.Node, combine bool) *transport {
	w := &transport{nodes: nodes}
	for _, n := range nodes {
		t := n.Transport
		if t == nil {
			t = target.NewTransport()
		}
		newClient := func() *http.Client {
			return &http.Client{Timeout: requestTimeout, Transport: &combined.Transport{
				Next: t, Timeout: requestTimeout, Choose: func() bool { return combine && rand.IntN(3) == 0 },
			}}
		}
		w.clients, w.localClients = append(w.clients, newClient()), append(w.localClients, newClient())
	}
	return w
}

func (w *transport) close() {
	for _, c := range w.clients {
		c.CloseIdleConnections()
	}
}

// request is a request to the API.
type request struct {
	method, path string
	token        string
	key          string // Idempotency-Key
	header       http.Header
	body         map[string]any
	file         []byte // sent instead of body
	// adopts lets the node ask the old server about a credential. Without it, a dead token gets its
	// usual refusal, and not the 429 or 503 of a guess.
	adopts bool
	// local sends the request to the node's local listener.
	local bool
	// charged is set if the request consumes a use, and is therefore exact at every listener.
	charged bool
	// interpret, if set, corrects the outcome and the answer before they are recorded.
	interpret func(*response)
}

// post returns a POST without a token.
func post(path string, body map[string]any) request {
	return request{method: "POST", path: path, body: body}
}

// response is the outcome of a request and its decoded answer.
type response struct {
	outcome   history.Outcome
	answer    history.Answer
	body      body
	raw       []byte // the body of a success that is not JSON
	requestID string // of a destructive request
}

// listedKeys are the names of a list. A transit key has an object in that field, which is skipped.
type listedKeys []string

// UnmarshalJSON implements json.Unmarshaler.
func (k *listedKeys) UnmarshalJSON(text []byte) error {
	if text[0] == '{' {
		return nil
	}
	return json.Unmarshal(text, (*[]string)(k))
}

// body contains the fields of an answer that the load reads.
type body struct {
	Auth *struct {
		ClientToken   string `json:"client_token"`
		Accessor      string `json:"accessor"`
		Entity        string `json:"entity_id"`
		Orphan        bool   `json:"orphan"`
		LeaseDuration int64  `json:"lease_duration"`
		MFA           struct {
			RequestID string `json:"mfa_request_id"`
		} `json:"mfa_requirement"`
	} `json:"auth"`
	Data struct {
		NumUses  int32             `json:"num_uses"`
		TTL      int64             `json:"ttl"`
		Accessor string            `json:"accessor"`
		Meta     map[string]string `json:"meta"`
		Orphan   bool              `json:"orphan"`
		Path     string            `json:"path"`
		Entity   string            `json:"entity_id"`
		Keys     listedKeys        `json:"keys"`
		Audience []string          `json:"audience"`
		Budget   *struct{}         `json:"budget"`

		ID string // of an access request

		Results  []struct{ Status, Accessor string } // of an import
		MethodID string                              `json:"method_id"`
		URL      string                              // of a TOTP secret

		// Fields of the status of a backup schedule.
		LastAttempt string `json:"snapshot_start"`
		LastBackup  string `json:"last_snapshot_url"`

		// Fields of a comparison of the replicas, and of a drill.
		Index     uint64
		StateHash string `json:"state_hash"`
		Error     string

		// Fields of the autopilot's state.
		FailureTolerance int `json:"failure_tolerance"`
		Voters           []string
		Leader           string
		Servers          map[string]struct {
			LastTerm uint64 `json:"last_term"`
		}

		// Fields of an incident, and of its secret IDs.
		State    string
		Source   struct{ Selector token.Source }
		SecretID string `json:"secret_id"`

		StaysAway []struct{ Reason, Detail string } `json:"stays_away"` // of an undo

		// Fields of the plugin's credentials, and of the list of intents.
		Username string
		Intents  []struct {
			Request string `json:"request_id"`
		}

		// Fields of the transit engine.
		Ciphertext string
		Plaintext  []byte

		// Fields of the PKI and SSH engines.
		Certificate    string
		IssuingCA      string `json:"issuing_ca"`
		SerialNumber   string `json:"serial_number"`
		RevocationTime int64  `json:"revocation_time"`

		// Fields of the KV engine.
		Version, Secrets int32
		Metadata         struct{ Version int32 }
		Data             struct {
			Value uint64 `json:"value,string"`
		}
	} `json:"data"`
	AccessToken    string   `json:"access_token"`
	Code           string   `json:"code"`   // of an authorization
	Active         bool     `json:"active"` // of an introspection
	OAuthError     string   `json:"error_description"`
	Errors         []string `json:"errors"`
	UnhealthyCause string   `json:"unhealthy_cause"`
}

// send sends a request to a node once.
func (w *transport) send(ctx context.Context, node int, a request) response {
	text, err := json.Marshal(a.body)
	if err != nil {
		return failed(history.Not, 0, err.Error())
	}
	if a.file != nil {
		text = a.file
	}
	// net/http repeats requests on broken connections only if it can rewind their body. This body
	// cannot be rewound: a hidden second request would consume a use that the history lacks.
	rd := struct{ io.Reader }{bytes.NewReader(text)}
	address, client := w.nodes[node].URL, w.clients[node]
	if a.local {
		address, client = w.nodes[node].LocalURL, w.localClients[node]
	}
	req, err := http.NewRequestWithContext(ctx, a.method, address+"/v1/"+a.path, rd)
	if err != nil {
		return failed(history.Not, 0, err.Error())
	}
	req.ContentLength = int64(len(text))
	maps.Copy(req.Header, a.header)
	if a.local {
		req.Header.Del(consistencyHeader)
	}
	req.Header.Set("X-Vault-Token", a.token)
	req.Header.Set("X-Vault-Request", "true")
	if a.key != "" {
		req.Header.Set("Idempotency-Key", a.key)
	}
	if !a.adopts {
		req.Header.Set(adoption.Header, "true")
	}
	resp, err := client.Do(req)
	if err != nil {
		if unsent(err) {
			return failed(history.Not, 0, err.Error())
		}
		return failed(history.Unknown, 0, err.Error())
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	if err != nil {
		return failed(history.Unknown, 0, "reading the response:  "+err.Error())
	}
	if resp.StatusCode == http.StatusOK && !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") {
		return response{outcome: history.Applied, answer: history.Answer{Status: http.StatusOK}, raw: text}
	}
	r := parseResponse(resp.StatusCode, text)
	if resp.Header.Get("X-Grove-Outcome") == "unknown" { // a 503 after the request has reached a plugin
		r.outcome = history.Unknown
	}
	r.answer.Shared = resp.Header.Get(combined.SharedHeader) != ""
	r.requestID = resp.Header.Get(wire.RequestIDHeader)
	return r
}

// answered reports whether the server has applied or refused the request.
func (r *response) answered() bool {
	return r.outcome == history.Applied || r.outcome == history.Refused
}

// token returns the token that the request has obtained, or "".
func (r *response) token() string {
	if r.body.Auth == nil {
		return r.body.AccessToken
	}
	return r.body.Auth.ClientToken
}

// refuseUnless turns a success that lacks what the client has asked for into a refusal.
func (r *response) refuseUnless(ok bool, reason string) {
	if r.outcome == history.Applied && !ok {
		r.outcome, r.answer.Error = history.Refused, reason
	}
}

// failIfInvalid turns a response that the client cannot parse or verify into an error of the node.
func (r *response) failIfInvalid(err error) {
	if err != nil {
		*r = failed(history.Unknown, r.answer.Status, "the response is not valid: "+err.Error())
	}
}

func failed(o history.Outcome, status int32, text string) response {
	return response{outcome: o, answer: history.Answer{Status: status, Error: text}}
}

// unsent reports whether err proves that the request was not sent.
func unsent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// parseResponse derives the outcome from a response.
func parseResponse(status int, text []byte) response {
	r := response{answer: history.Answer{Status: int32(status)}}
	if len(text) > 0 {
		if err := json.Unmarshal(text, &r.body); err != nil {
			return failed(history.Unknown, int32(status), "the response is not JSON:  "+err.Error())
		}
	}
	r.answer.Error = strings.Join(r.body.Errors, "; ") + r.body.OAuthError
	switch {
	case status < 300:
		r.outcome = history.Applied
	case status < 500:
		r.outcome = history.Refused
	case status == http.StatusServiceUnavailable:
		r.outcome = history.Not
	default:
		r.outcome = history.Unknown
	}
	r.answer.Locked = r.outcome == history.Refused && strings.Contains(r.answer.Error, "is locked")
	r.answer.Left = r.body.Data.NumUses
	r.answer.TTL = time.Duration(r.body.Data.TTL) * time.Second
	d := &r.body.Data
	r.answer.Secret = history.SecretAnswer{
		Version: max(d.Version, d.Metadata.Version), Value: d.Data.Value, Keys: strings.Join(d.Keys, " "),
		Count: d.Secrets,
	}
	if a := r.body.Auth; a != nil {
		r.answer.Entity = a.Entity
		r.answer.Accessor, r.answer.TTL = a.Accessor, time.Duration(a.LeaseDuration)*time.Second
	}
	return r
}
