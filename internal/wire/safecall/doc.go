// Package safecall sends a function call through go-redis so that it applies at most once, and follows live queries. Package
// client imports it, and generated clients contain its source: see wire.SafecallSource.
package safecall

import "context"

// WithoutCallID undoes [WithCallID], for a write that only prepares the one that the caller means.
func WithoutCallID(ctx context.Context) context.Context {
	return context.WithValue(ctx, callIDKey{}, nil)
}
