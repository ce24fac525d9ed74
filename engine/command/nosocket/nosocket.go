// Package nosocket has the caller of commands that run outside a server: in tools and in tests.
package nosocket

import "github.com/evald/evald/engine/command"

// Client is a command.Client that may do everything, and never waits. Embed it to replace some of its methods.
type Client struct{ Number uint64 }

var _ command.Client = Client{}

// ID returns Number.
func (c Client) ID() uint64 { return c.Number }

// Select changes the database of the call.
func (Client) Select(x *command.Ctx, db int) { x.DB = x.KS.DB(db) }

// Block does nothing, so a blocking command that finds nothing has no reply.
func (Client) Block(*command.Ctx, command.Block) {}

// Allowed permits every call.
func (Client) Allowed(*command.Ctx) error { return nil }

// Refuses refuses no call.
func (Client) Refuses(*command.Ctx) error { return nil }

// ReadsAllKeys is always true.
func (Client) ReadsAllKeys(*command.Ctx) bool { return true }

// Authenticated is always true.
func (Client) Authenticated() bool { return true }
