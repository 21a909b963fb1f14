package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// obj is a JSON object.
type obj = map[string]any

// user sends requests with one token to the nodes in turn.
type user struct {
	*testing.T
	token string
}

var (
	nextNode atomic.Uint64
	serial   atomic.Uint64
	start    = time.Now().UnixNano()
	client   = &http.Client{Timeout: 40 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
)

// root marks the test as parallel and returns a user with the root token.
func root(t *testing.T) user {
	t.Parallel()
	return user{t, *tokenFlag}
}

// as returns a user with another token.
func (u user) as(token string) user { return user{u.T, token} }

// name returns a name that is unique across tests and runs.
func (u user) name(prefix string) string {
	return fmt.Sprintf("%s-%x-%d", prefix, start, serial.Add(1))
}

// reply is an HTTP response with chainable assertions.
type reply struct {
	u      user
	what   string
	status int
	header http.Header
	raw    []byte
	body   obj
}

// patience is the timeout for an expected event. It allows for a busy machine.
const patience = time.Minute

// statusUnhealthy is a status of sys/health.
const statusUnhealthy = 474

// do sends a request. body is nil, a value to encode as JSON, or a raw string. do retries after a
// 503, which means that the request had no effect: on a busy machine the cluster can be without a
// leader for a while. It also retries while a stalled node reports itself as unhealthy.
func (u user) do(method, path string, body any, headers ...string) *reply {
	u.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		r := u.doOnce(method, path, body, headers...)
		if r.status != http.StatusServiceUnavailable && r.status != statusUnhealthy || time.Now().After(deadline) {
			return r
		}
		u.Logf("%s: retrying after %.300s", r.what, r.raw)
	}
}

// doOnce sends a request to the next node, without retries.
func (u user) doOnce(method, path string, body any, headers ...string) *reply {
	u.Helper()
	var rd io.Reader
	switch b := body.(type) {
	case nil:
	case string:
		rd = strings.NewReader(b)
	default:
		j, err := json.Marshal(b)
		if err != nil {
			u.Fatal(err)
		}
		rd = bytes.NewReader(j)
	}
	if !strings.HasPrefix(path, "/") {
		path = "/v1/" + path
	}
	req, err := http.NewRequest(method, nodes[nextNode.Add(1)%uint64(len(nodes))]+path, rd)
	if err != nil {
		u.Fatal(err)
	}
	if u.token != "" {
		req.Header.Set("X-Vault-Token", u.token)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := client.Do(req)
	if err != nil {
		u.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	r := &reply{u: u, what: method + " " + path, status: resp.StatusCode, header: resp.Header}
	if r.raw, err = io.ReadAll(resp.Body); err != nil {
		u.Fatal(err)
	}
	checkConformance(u.T, req, resp, r.raw)
	d := json.NewDecoder(bytes.NewReader(r.raw))
	d.UseNumber()
	d.Decode(&r.body)
	return r
}

func (u user) get(path string) *reply            { u.Helper(); return u.do("GET", path, nil) }
func (u user) list(path string) *reply           { u.Helper(); return u.do("LIST", path, nil) }
func (u user) post(path string, body any) *reply { u.Helper(); return u.do("POST", path, body) }
func (u user) remove(path string) *reply         { u.Helper(); return u.do("DELETE", path, nil) }

// want checks the status.
func (r *reply) want(status int) *reply {
	r.u.Helper()
	if r.status != status {
		r.u.Fatalf("%s: status %d, want %d: %.300s", r.what, r.status, status, r.raw)
	}
	return r
}

// refused checks the status, and that an error contains text.
func (r *reply) refused(status int, text string) *reply {
	r.u.Helper()
	r.want(status)
	if _, ok := r.body["errors"].([]any); !ok || !strings.Contains(fmt.Sprint(r.body["errors"]), text) {
		r.u.Errorf("%s: errors %v, want one with %q", r.what, r.body["errors"], text)
	}
	return r
}

// at returns the value at a dotted path, or nil.
func (r *reply) at(path string) any {
	var v any = r.body
	for _, k := range strings.Split(path, ".") {
		m, ok := v.(obj)
		if !ok {
			return nil
		}
		v = m[k]
	}
	return v
}

// is checks the value at a path.
func (r *reply) is(path string, want any) *reply {
	r.u.Helper()
	b, err := json.Marshal(want)
	if err != nil {
		r.u.Fatal(err)
	}
	var w any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	d.Decode(&w)
	if got := r.at(path); !reflect.DeepEqual(got, w) {
		r.u.Errorf("%s: %s is %v, want %v", r.what, path, got, w)
	}
	return r
}

// remainingTTL checks a TTL that has been counting down from seconds, at the earliest since from.
func (r *reply) remainingTTL(path string, seconds int64, from time.Time) *reply {
	r.u.Helper()
	return r.between(path, seconds-int64(time.Since(from).Seconds())-2, seconds)
}

// between checks that the number at a path is in the range [lo, hi].
func (r *reply) between(path string, lo, hi int64) *reply {
	r.u.Helper()
	n, ok := r.at(path).(json.Number)
	i, err := n.Int64()
	if !ok || err != nil || i < lo || i > hi {
		r.u.Errorf("%s: %s is %v, want %d to %d", r.what, path, r.at(path), lo, hi)
	}
	return r
}

// warns checks that a warning contains text.
func (r *reply) warns(text string) *reply {
	r.u.Helper()
	if !strings.Contains(fmt.Sprint(r.body["warnings"]), text) {
		r.u.Errorf("%s: warnings %v, want one with %q", r.what, r.body["warnings"], text)
	}
	return r
}

// str returns the string at a path.
func (r *reply) str(path string) string {
	r.u.Helper()
	s, ok := r.at(path).(string)
	if !ok {
		r.u.Fatalf("%s: %s is %v, want a string", r.what, path, r.at(path))
	}
	return s
}

// has reports whether the list at a path holds s.
func (r *reply) has(path, s string) bool {
	l, _ := r.at(path).([]any)
	return slices.Contains(l, any(s))
}

// issued is a token that a test made.
type issued struct{ id, accessor string }

// issue creates a token through a path below auth/token/, and revokes it when the test ends.
func (u user) issue(path string, body obj) (issued, *reply) {
	u.Helper()
	r := u.post("auth/token/"+path, body).want(200)
	t := issued{r.str("auth.client_token"), r.str("auth.accessor")}
	u.Cleanup(func() { u.as(*tokenFlag).post("auth/token/revoke", obj{"token": t.id}) })
	return t, r
}

// child creates a child token. A nil body requests the default policy.
func (u user) child(body obj) issued {
	u.Helper()
	if body == nil {
		body = obj{"policies": []string{"default"}}
	}
	t, _ := u.issue("create", body)
	return t
}

// policy creates a policy and returns its unique name.
func (u user) policy(text string) string {
	u.Helper()
	n := u.name("policy")
	u.post("sys/policies/acl/"+n, obj{"policy": text}).want(204)
	u.Cleanup(func() { u.remove("sys/policies/acl/" + n) })
	return n
}

// tokenWithPolicy creates a token whose only policy has the given text.
func (u user) tokenWithPolicy(text string) issued {
	u.Helper()
	return u.child(obj{"policies": []string{u.policy(text)}, "no_default_policy": true, "ttl": "10m"})
}

// role creates a token role and returns its unique name.
func (u user) role(body obj) string {
	u.Helper()
	n := u.name("role")
	u.post("auth/token/roles/"+n, body).want(204)
	u.Cleanup(func() { u.remove("auth/token/roles/" + n) })
	return n
}

// wantAlive and wantDead check a token on two nodes, without waiting.
func (u user) wantAlive(t issued) {
	u.Helper()
	for range 2 {
		u.as(*tokenFlag).post("auth/token/lookup", obj{"token": t.id}).want(200)
	}
}

func (u user) wantDead(t issued) {
	u.Helper()
	for range 2 {
		u.as(*tokenFlag).post("auth/token/lookup", obj{"token": t.id}).refused(403, "bad token")
		u.as(t.id).get("auth/token/lookup-self").refused(403, "permission denied").refused(403, "invalid token")
	}
}
