// Package netlab gives each machine of a test a network namespace, and drops or delays packets between them. Everything happens inside
// user, network and mount namespaces that the test creates, so it needs no privileges and leaves nothing behind.
// It works only on Linux.
package netlab
