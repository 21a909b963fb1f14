package keyservice

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
	"google.golang.org/protobuf/proto"
)

// maxCalls bounds the calls in flight. Some clients ignore their context, so a call can outlast its
// caller until its connection fails.
const maxCalls = 8

// Service wraps and unwraps keys with the key of one seal block. It is safe for concurrent use.
type Service struct {
	sealType string
	connect  connector
	calls    chan struct{} // has an element for each call in flight

	mu     sync.Mutex
	client client // nil until a connection has succeeded
	closed bool
}

// New validates a block, with the variables that getenv returns.
func New(b Block, getenv func(string) string) (*Service, error) {
	p, known := providers[b.Type]
	if !known {
		return nil, fmt.Errorf("this type is not supported: want one of %s", strings.Join(Types(), ", "))
	}
	options, err := b.resolve(p.options, getenv)
	if err != nil {
		return nil, err
	}
	connect, err := p.prepare(options)
	if err != nil {
		return nil, err
	}
	return &Service{sealType: b.Type, connect: connect, calls: make(chan struct{}, maxCalls)}, nil
}

// Type returns the label of the seal block, such as transit.
func (s *Service) Type() string { return s.sealType }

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

// call runs f with the client, and returns early if ctx ends.
func (s *Service) call(ctx context.Context, f func(client) ([]byte, error)) ([]byte, error) {
	select {
	case s.calls <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var out []byte
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = s.callClient(ctx, f)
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
	s.mu.Lock()
	c := s.client
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.client != nil {
		stopRenewal(c)
	} else {
		s.client = c
	}
	return c, nil
}

// Close stops the renewal of the service's token.
func (s *Service) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	stopRenewal(s.client)
}

// stopRenewal ends the background work of a client, which may be nil.
func stopRenewal(c client) {
	if f, ok := c.(interface{ Finalize(context.Context) error }); ok {
		_ = f.Finalize(context.Background()) // the transit client, which returns no error
	}
}
