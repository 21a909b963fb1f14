package agent

import (
	"context"
	"sync"
)

// latestToken passes the current token from the login to its users.
type latestToken struct {
	mu       sync.Mutex
	token    string
	replaced chan struct{}
}

func newLatestToken() *latestToken { return &latestToken{replaced: make(chan struct{})} }

func (l *latestToken) set(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.replaced)
	l.token, l.replaced = token, make(chan struct{})
}

// after waits for a token other than previous, or returns "" when ctx ends.
func (l *latestToken) after(ctx context.Context, previous string) string {
	for ctx.Err() == nil {
		l.mu.Lock()
		token, replaced := l.token, l.replaced
		l.mu.Unlock()
		if token != previous {
			return token
		}
		select {
		case <-replaced:
		case <-ctx.Done():
		}
	}
	return ""
}

// forEach calls use with each token, and with a context that ends when the next token arrives. It
// returns when ctx ends or use fails.
func (l *latestToken) forEach(ctx context.Context, use func(ctx context.Context, token string) error) error {
	for token := l.after(ctx, ""); token != ""; {
		current, cancel := context.WithCancel(ctx)
		next := make(chan string, 1)
		go func(token string) {
			defer cancel()
			next <- l.after(current, token)
		}(token)
		if err := use(current, token); err != nil && current.Err() == nil {
			cancel()
			return err
		}
		token = <-next
	}
	return nil
}
