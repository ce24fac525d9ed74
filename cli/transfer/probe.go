package transfer

// This file asks the target of an import which types and encodings it can load. A probe is a RESTORE with an expiry in the past:
// the server decodes the value, but stores nothing and sends no event.

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// prober probes one server. It connects when it is first asked.
type prober struct {
	to       Server
	describe func(payload []byte) string // may be nil
	conn     *respclient.Client
	seen     map[valueEncoding]*probeResults
	info     map[string]string // see checkBackLengths
}

// valueEncoding is what decides whether a server knows how to load a payload.
type valueEncoding struct {
	head    [10]byte // the RDB type; for a module's value also the id of its type, which includes a version
	version [2]byte  // of RDB
}

func encodingOf(payload []byte) (e valueEncoding) {
	const footer = 10
	if len(payload) <= footer {
		return e
	}
	e.head[0] = payload[0]
	if payload[0] == rdbModuleType {
		copy(e.head[:], payload)
	}
	copy(e.version[:], payload[len(payload)-footer:])
	return e
}

// probeResults are the answers for the values of one encoding.
type probeResults struct {
	accepted, refused, unclear int
	why                        error // of the last refusal
}

// probesToSettle refusals in a row show that the encoding is at fault, and not single values.
const probesToSettle = 16

// cannotDecode matches the errors of RESTORE, in Redis, Valkey and every release of evald, that are about the payload's format.
// Others, such as NOPERM or OOM, say nothing about the type, and must not make an import leave keys out.
var cannotDecode = regexp.MustCompile(`^ERR .*(?i:bad data format|payload version|not supported|RDB version|store format|module type)`)

// unsupportedByTarget is the target's refusal of a value. It matches errors.ErrUnsupported.
type unsupportedByTarget struct{ error }

func (unsupportedByTarget) Is(target error) bool { return target == errors.ErrUnsupported }

// check returns an error if the target cannot load a value, or cannot be asked. The first value of an encoding stands for all if it
// is accepted. If the target refuses only some values of an encoding, each is probed.
func (p *prober) check(e RDBEntry) error {
	if err := p.checkBackLengths(e); err != nil {
		return err
	}
	encoding := encodingOf(e.Payload)
	if encoding == (valueEncoding{version: [2]byte{6}}) { // every server loads the oldest form of a string
		return nil
	}
	r := p.seen[encoding]
	if r == nil {
		r = new(probeResults)
		p.seen[encoding] = r
	}
	switch {
	case r.refused == 0 && (r.accepted > 0 || r.unclear >= probesToSettle):
		return nil
	case r.accepted == 0 && r.refused >= probesToSettle:
		return r.why
	}
	switch err := p.probe(e); {
	case err == nil:
		r.accepted++
	case !remote.Refused(err):
		return fmt.Errorf("ask %s whether it loads this type: %w", p.to.Addr, err)
	case cannotDecode.MatchString(err.Error()):
		what := "this type"
		if p.describe != nil {
			what = p.describe(e.Payload)
		}
		r.refused++
		r.why = unsupportedByTarget{fmt.Errorf("%s cannot load %s: %w", p.to.Addr, what, err)}
		return r.why
	default:
		r.unclear++
	}
	return nil
}

// probe returns the target's answer for one value.
func (p *prober) probe(e RDBEntry) error {
	reused := p.conn != nil
	if !reused {
		conn, err := p.to.Dial.Client(context.Background(), p.to.Addr)
		if err != nil {
			return err
		}
		t := target{c: conn}
		_ = t.routeToShards(context.Background(), p.to) // if a shard is down, the import fails later
		p.conn = t.c
	}
	p.conn.SendPayload([]string{"RESTORE", string(e.Key) + "\x00check", "1"}, e.Payload, []string{"ABSTTL"})
	err := p.conn.Flush()
	if err == nil {
		err = p.conn.Discard()
	}
	if err != nil && !remote.Refused(err) {
		p.close()
		if reused { // it may have met the server's idle timeout
			return p.probe(e)
		}
	}
	return err
}

// close closes the connection. The next probe opens another.
func (p *prober) close() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}
