package safecall

// Generated clients do not need this file.

import "context"

// HasCallID reports whether ctx is from [WithCallID].
func HasCallID(ctx context.Context) bool { return ctx.Value(callIDKey{}) != nil }

// WithoutCallID undoes [WithCallID].
func WithoutCallID(ctx context.Context) context.Context {
	return context.WithValue(ctx, callIDKey{}, nil)
}

// WithStamp returns a context for a write whose first attempt is stamped too.
func WithStamp(ctx context.Context) context.Context {
	return context.WithValue(ctx, stampedKey{}, true)
}
