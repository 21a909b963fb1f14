package limit

import "context"

type uncountedKey struct{}

// Uncounted marks the context of a request that the server sends to itself, so that no rate limit counts it.
func Uncounted(ctx context.Context) context.Context {
	return context.WithValue(ctx, uncountedKey{}, true)
}

// IsUncounted reports whether ctx derives from a result of Uncounted.
func IsUncounted(ctx context.Context) bool { return ctx.Value(uncountedKey{}) != nil }
