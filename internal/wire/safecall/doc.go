// Package safecall sends a function call through go-redis so that it applies at most once, and follows live queries. Package
// client imports it, and generated clients contain its source: see wire.SafecallSource.
package safecall
