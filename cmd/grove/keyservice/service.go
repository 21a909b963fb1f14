package keyservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"sync"
	"time"

	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
	"google.golang.org/protobuf/proto"
)

// maxCalls bounds the calls in flight. Some clients ignore their context, so a call can outlast its
// caller until its connection fails.
const maxCalls = 8

// Service wraps and unwraps keys with the key of one seal block. It is safe for concurrent use.
type Service struct {
	block  Block
	getenv func(string) string
	calls  chan struct{} // has an element for each call in flight

	mu      sync.Mutex
	options map[string]string // as resolved by the last successful reload
	files   string            // the digest of the files that they named then
	connect connector
	client  client // nil until a connection with these options has succeeded
}

// New validates a block, with the variables that getenv returns.
func New(b Block, getenv func(string) string) (*Service, error) {
	if _, known := providers[b.Type]; !known {
		return nil, fmt.Errorf("this type is not supported: want one of %s", strings.Join(Types(), ", "))
	}
	s := &Service{block: b, getenv: getenv, calls: make(chan struct{}, maxCalls)}
	if err := s.reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// reload reads the files of the block again, and drops the client if a value or a file has changed.
// After an error, the previous values remain.
func (s *Service) reload() error {
	p := providers[s.block.Type]
	options, err := s.block.resolve(p.options, s.getenv)
	if err != nil {
		return err
	}
	files := digestFiles(p.options, options)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connect != nil && maps.Equal(options, s.options) && files == s.files {
		return nil
	}
	if s.client != nil && p.checkFiles != nil {
		if err := p.checkFiles(options); err != nil {
			return err
		}
	}
	connect, err := p.prepare(options)
	if err == nil {
		s.options, s.files, s.connect, s.client = options, files, connect, nil
	}
	return err
}

// Maintain reads the files of the block again, and renews the token of a transit seal. It returns how
// soon it must be called again, or 0 if that does not matter.
func (s *Service) Maintain(ctx context.Context) (due time.Duration, err error) {
	_, reloadErr := s.detached(ctx, func() ([]byte, error) {
		if err := s.reload(); err != nil {
			return nil, unusableBlock{err}
		}
		return nil, nil
	})
	next := make(chan time.Duration, 1) // the call may outlast ctx
	_, err = s.call(ctx, func(c client) ([]byte, error) {
		t, isTransit := c.(*transitClient)
		if !isTransit {
			return nil, nil
		}
		// An open connection would hide a certificate that has expired, or that the service has replaced.
		t.http.CloseIdleConnections()
		if t.token == nil {
			return nil, nil
		}
		after, err := t.token.renew(ctx)
		next <- after
		return nil, err
	})
	if len(next) > 0 {
		due = <-next
	}
	return due, cmp.Or(reloadErr, err)
}

// unusableBlock is the error about a block whose files are missing or invalid.
type unusableBlock struct{ error }

// Summarize is the function Summarize.
func (*Service) Summarize(err error) string { return Summarize(err) }

// Type returns the label of the seal block, such as transit.
func (s *Service) Type() string { return s.block.Type }

// Wrap encrypts plain with the current key of the service. The result names that key's version.
func (s *Service) Wrap(ctx context.Context, plain []byte) ([]byte, error) {
	return s.call(ctx, func(c client) ([]byte, error) {
		blob, err := c.Encrypt(ctx, plain)
		if err != nil {
			return nil, err
		}
		return proto.Marshal(blob)
	})
}

// Unwrap is the inverse of Wrap.
func (s *Service) Unwrap(ctx context.Context, wrapped []byte) ([]byte, error) {
	blob := new(wrapping.BlobInfo)
	if err := proto.Unmarshal(wrapped, blob); err != nil || blob.KeyInfo == nil || len(blob.Ciphertext) == 0 {
		return nil, errors.New("the wrapped key is malformed")
	}
	return s.call(ctx, func(c client) ([]byte, error) { return c.Decrypt(ctx, blob) })
}

// KeyName implements seal.KeyNamer. Only static and awskms unwrap with other keys than the configured one.
// The replicas of an AWS key in several regions share the last part of their ARNs.
func (s *Service) KeyName(wrapped []byte) string {
	blob := new(wrapping.BlobInfo)
	if proto.Unmarshal(wrapped, blob) != nil {
		return ""
	}
	switch id := blob.GetKeyInfo().GetKeyId(); s.block.Type {
	case "static":
		return id
	case "awskms":
		return path.Base(id)
	}
	return ""
}

// call runs f with the client, and returns early if ctx ends.
func (s *Service) call(ctx context.Context, f func(client) ([]byte, error)) ([]byte, error) {
	return s.detached(ctx, func() ([]byte, error) { return s.callClient(ctx, f) })
}

// detached runs f, which may hang in a file or in the service, and returns early if ctx ends.
func (s *Service) detached(ctx context.Context, f func() ([]byte, error)) ([]byte, error) {
	select {
	case s.calls <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var out []byte
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = f()
		<-s.calls
		done <- err
	}()
	select {
	case err := <-done:
		return out, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// callClient turns a panic into an error. The library panics on some malformed answers and wrapped
// keys, and neither may end a serving node.
func (s *Service) callClient(ctx context.Context, f func(client) ([]byte, error)) (out []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("malformed answer or wrapped key: %v", r)
		}
	}()
	c, err := s.connected(ctx)
	if err != nil {
		return nil, err
	}
	return f(c)
}

// connected returns the client, and creates it if necessary. It holds no lock while it connects, so
// that an attempt that hangs does not block the next one.
func (s *Service) connected(ctx context.Context) (client, error) {
	_ = s.reload() // Maintain reports a failure, and the previous values may still work
	s.mu.Lock()
	c, connect, options, files := s.client, s.connect, s.options, s.files
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil && maps.Equal(options, s.options) && files == s.files {
		s.client = c
	}
	return c, nil
}
