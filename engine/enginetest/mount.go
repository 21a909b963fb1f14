// Package enginetest provides a mount for testing engines. It runs requests sequentially against
// in-memory storage.
package enginetest

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Engine is a login method or a lease engine.
type Engine interface {
	Paths() []engine.Path
}

// TestMount is a mount of one engine.
type TestMount struct {
	*testing.T
	Method   Engine
	Store    storage.Store
	Now      token.Instant
	From     string // the client's address
	TLS      *tls.ConnectionState
	Locked   map[string]bool // locked-out aliases
	Sealer   engine.Sealer
	Outside  *remote.Outside
	Plugins  catalog.Table
	Policies map[string]string // password policies
	Last     *engine.Tx        // the transaction of the last request
	// SendsAll puts the values of a request into Client.Sent too, including undeclared ones.
	SendsAll bool
	// DisplayName, Identity and Makers describe the caller.
	DisplayName  string
	Identity     Identity
	Makers       func(token.StepKind) (token.Trail, error)
	Certificates *Certificates

	version uint64
}

// New returns an empty mount and marks the test as parallel.
func New(t *testing.T, method Engine) *TestMount {
	t.Parallel()
	m := &TestMount{
		T: t, Method: method, Now: token.InstantOf(time.Unix(1_800_000_000, 0)), From: "192.0.2.1:7",
		Outside: remote.Node(),
		Locked:  map[string]bool{}, Sealer: NewSealer(),
	}
	m.Certificates = newCertificates(&m.Now)
	return m
}

// Request builds a request with a new transaction, without running it.
func (m *TestMount) Request(op engine.Operation, path string, v engine.Values) *engine.Request {
	m.Last = engine.NewTx(m.Store)
	return &engine.Request{
		Op: op, Storage: m.Last, Path: path, Now: m.Now, Values: v, Rand: rand.Reader, Makers: m.Makers,
		Client: engine.Client{Address: m.From, TLS: m.TLS, DisplayName: m.DisplayName, Identity: m.Identity},
		Sealer: m.Sealer, Outside: m.Outside, Certificates: engine.NewCertificates(m.Certificates, m.Now),
		Mount:      engine.Mount{Path: "auth/ci/", UUID: "mount-1", DefaultTTL: time.Hour, MaxTTL: 24 * time.Hour},
		Locked:     func(alias string) bool { return m.Locked[alias] },
		Plugins:    func() catalog.Table { return m.Plugins },
		LeaseAlive: func(string) (bool, error) { return true, nil },
		PasswordPolicy: func(name string) (*password.Policy, error) {
			if text, ok := m.Policies[name]; ok {
				return password.Parse(text)
			}
			return nil, nil
		},
	}
}

// Do runs a request and commits its writes unless the handler returns an error.
func (m *TestMount) Do(op engine.Operation, path string, v engine.Values) (*engine.Response, error) {
	m.Helper()
	return m.DoIn(m.Context(), op, path, v)
}

// DoIn is Do with a context.
func (m *TestMount) DoIn(
	ctx context.Context, op engine.Operation, path string, v engine.Values,
) (*engine.Response, error) {
	m.Helper()
	for _, p := range m.Method.Paths() {
		vars, ok := match(p.Pattern, path)
		if !ok || p.Ops[op] == nil {
			continue
		}
		for name, x := range v {
			if _, ok := p.Kinds()[name]; ok {
				vars[name] = x
			}
		}
		rq := m.Request(op, path, vars)
		if m.SendsAll {
			rq.Client.Sent = v
		}
		return m.Serve(ctx, rq, p.Ops[op])
	}
	m.Fatalf("no handler for operation %d at %q", op, path)
	return nil, nil
}

// Serve runs a handler and its Response.Then continuations. It commits the writes of each step that
// returns no error.
func (m *TestMount) Serve(ctx context.Context, rq *engine.Request, h engine.Handler) (*engine.Response, error) {
	rs, err := h(ctx, rq)
	if err != nil {
		return rs, err
	}
	if rq.Certificates != nil {
		if err := m.Certificates.commit(&rq.Certificates.Changes); err != nil {
			return nil, err
		}
	}
	m.commit(rq.Storage)
	switch {
	case rs != nil && rs.Refusal != nil:
		return nil, rs.Refusal
	case rs == nil || rs.Then == nil:
		return rs, nil
	}
	return m.Serve(ctx, m.Request(rq.Op, rq.Path, rq.Values), rs.Then)
}

// match matches path against a pattern and returns the path variables.
func match(pattern, path string) (engine.Values, bool) {
	want, got := strings.Split(pattern, "/"), strings.Split(path, "/")
	if last := len(want) - 1; strings.HasSuffix(pattern, "...}") && len(got) > len(want) {
		got = append(got[:last:last], strings.Join(got[last:], "/"))
	}
	if len(want) != len(got) {
		return nil, false
	}
	vars := engine.Values{}
	for i, s := range want {
		if strings.HasPrefix(s, "{") {
			vars[strings.Trim(s, "{.}")] = got[i]
		} else if s != got[i] {
			return nil, false
		}
	}
	return vars, true
}

func (m *TestMount) commit(tx *engine.Tx) {
	var c fsm.Transact
	tx.Into(&c)
	m.version++
	for _, x := range c.Writes {
		switch x.Kind {
		case fsm.WritePut:
			m.Store = m.Store.Put(x.Key, storage.Entry{Value: x.Value, Version: m.version})
		case fsm.WriteDelete:
			m.Store = m.Store.Delete(x.Key)
		case fsm.WriteDeletePrefix:
			m.Store = m.Store.DeletePrefix(x.Key)
		}
	}
}

// Must calls Do, fails the test on an error, and returns the response data.
func (m *TestMount) Must(op engine.Operation, path string, v engine.Values) map[string]any {
	m.Helper()
	rs, err := m.Do(op, path, v)
	if err != nil {
		m.Fatalf("%q %v: %v", path, v, err)
	}
	if rs == nil {
		return nil
	}
	return rs.Data
}

// Write calls Must with a write operation.
func (m *TestMount) Write(path string, v engine.Values) map[string]any {
	m.Helper()
	return m.Must(engine.Write, path, v)
}

// Refused asserts that a request fails with the given code and a message that contains text.
func (m *TestMount) Refused(code fsm.Code, text string, op engine.Operation, path string, v engine.Values) {
	m.Helper()
	_, err := m.Do(op, path, v)
	m.Fails(code, text, err)
}

// Fails asserts that err has the given code and a message that contains text.
func (m *TestMount) Fails(code fsm.Code, text string, err error) {
	m.Helper()
	var e *fsm.Error
	if !errors.As(err, &e) || e.Code != code || !strings.Contains(e.Message, text) {
		m.Errorf("got %v, want code %v with %q", err, code, text)
	}
}

// Login writes to the "login" path and fails the test unless the login succeeds.
func (m *TestMount) Login(v engine.Values) *engine.Login {
	m.Helper()
	rs, err := m.Do(engine.Write, "login", v)
	if err != nil || rs.Login == nil {
		m.Fatalf("login: %v", err)
	}
	return rs.Login
}

// Renew renews the token of a login.
func (m *TestMount) Renew(l *engine.Login) (engine.RenewalTTLs, error) {
	m.Helper()
	rec := &token.Record{Policies: l.Policies, Login: token.Login{Mount: "mount-1", Data: l.Data}}
	return m.Method.(engine.Method).Renew(m.Context(), m.Request(engine.Write, "login", engine.Values{}), rec)
}

// RenewalFails asserts that Renew fails with the given code and a message that contains text.
func (m *TestMount) RenewalFails(code fsm.Code, text string, l *engine.Login) {
	m.Helper()
	_, err := m.Renew(l)
	m.Fails(code, text, err)
}

// Keys returns the number of stored keys with the given prefix.
func (m *TestMount) Keys(prefix string) (n int) {
	m.Store.Walk(prefix, func(string, storage.Entry) bool { n++; return true })
	return n
}

// Is asserts that data[name] equals want.
func (m *TestMount) Is(data map[string]any, name string, want any) {
	m.Helper()
	if got := data[name]; !reflect.DeepEqual(got, want) {
		m.Errorf("%s is %#v, want %#v", name, got, want)
	}
}

// Has calls Is for each entry of want.
func (m *TestMount) Has(data, want map[string]any) {
	m.Helper()
	for name, v := range want { // order: the checks are independent
		m.Is(data, name, v)
	}
}

// Forbidden asserts that a write fails with the generic engine.ErrForbidden.
func (m *TestMount) Forbidden(path string, v engine.Values) {
	m.Helper()
	if _, err := m.Do(engine.Write, path, v); !errors.Is(err, engine.ErrForbidden) {
		m.Errorf("%q: got %v, want %v", path, err, engine.ErrForbidden)
	}
}

// Lists asserts the keys that a list of path returns.
func (m *TestMount) Lists(path string, want ...string) {
	m.Helper()
	if rs, err := m.Do(engine.List, path, nil); err != nil || !slices.Equal(rs.Keys, want) {
		m.Errorf("listing %q: got %+v, %v, want %q", path, rs, err, want)
	}
}

// Warns asserts that a write succeeds with one warning for each of texts, which contains it.
func (m *TestMount) Warns(path string, v engine.Values, texts ...string) {
	m.Helper()
	if rs, err := m.Do(engine.Write, path, v); err != nil || !slices.EqualFunc(rs.Warnings, texts, strings.Contains) {
		m.Errorf("%q: got %+v, %v, want warnings with %q", path, rs, err, texts)
	}
}

// Advises asserts that a write succeeds without warnings, and with one piece of advice for each text.
func (m *TestMount) Advises(path string, v engine.Values, texts ...string) {
	m.Helper()
	rs, err := m.Do(engine.Write, path, v)
	if err != nil || len(rs.Warnings) > 0 || !slices.EqualFunc(rs.Advice, texts, strings.Contains) {
		m.Errorf("%q: got %+v, %v, want only advice with %q", path, rs, err, texts)
	}
}

// NotStored asserts that no key or value of the storage contains secret.
func (m *TestMount) NotStored(secret string) {
	m.Helper()
	m.Store.Walk("", func(key string, e storage.Entry) bool {
		if strings.Contains(key+string(e.Value), secret) {
			m.Errorf("%q holds %q in clear", key, secret)
		}
		return true
	})
}

// Apply applies c to m as the next log entry, stamped with the time at.
func Apply(m *fsm.Machine, at token.Instant, c fsm.Command) (fsm.Result, error) {
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	entry := fsm.Entry{At: at, Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}}
	results, err := m.Apply(m.Index()+1, fsm.AppendEntry(nil, entry))
	if err != nil {
		return fsm.Result{}, err
	}
	return results[0], nil
}

// CheapHash returns a bcrypt hash with the lowest cost, which keeps logins fast.
func CheapHash(password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		panic(err) // the password has more than 72 bytes
	}
	return string(hash)
}

// Restore returns the storage to an earlier value of Store, as the restore of a snapshot does.
func (m *TestMount) Restore(backup storage.Store) {
	m.Store.Walk(storage.KeptPrefix, func(key string, e storage.Entry) bool {
		backup = backup.Put(key, e)
		return true
	})
	m.Store = backup
}
