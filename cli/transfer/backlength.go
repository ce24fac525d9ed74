package transfer

// This file keeps values from a Redis or Valkey that would load them, and crash when it reads them: see rdb.ErrBackLength.

import (
	"context"
	"errors"
	"fmt"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
)

// checkBackLengths goes by the target's version, because a probe would succeed.
func (p *prober) checkBackLengths(e RDBEntry) error {
	needed := rdb.BackLengthsIn(e.Payload)
	if needed == 0 {
		return nil
	}
	if p.info == nil {
		conn, err := p.to.Dial.Client(context.Background(), p.to.Addr)
		if err != nil {
			return err
		}
		defer conn.Close()
		if p.info, err = remote.ReadInfo(conn, "server"); err != nil {
			return fmt.Errorf("ask %s for its version: %w", p.to.Addr, err)
		}
	}
	if needed&^rdb.BackLengthsReadBy(p.info) != 0 {
		return fmt.Errorf("%s cannot read the value: %w", p.to.Addr, rdb.ErrBackLength)
	}
	return nil
}

// forAnyVersion returns the payload to write, or nil to leave the key out. The version of the server that will load the file is unknown.
func (x *exporter) forAnyVersion(e RDBEntry) ([]byte, error) {
	payload, err := new(rdb.Writer).ForAnyVersion(e.Payload)
	if err == nil {
		return payload, nil
	}
	key := subject{key: string(e.Key), db: e.DB}
	switch {
	case !errors.Is(err, rdb.ErrBackLength):
		return nil, fmt.Errorf("%s: %w", key, err)
	case x.For == "":
		fmt.Fprintf(x.Err, "warning: %s: %v\n", key, err)
		return e.Payload, nil
	case x.SkipUnsupported:
		fmt.Fprintf(x.Err, "left out %s: %v\n", key, err)
		return nil, nil
	}
	return nil, fmt.Errorf("%s: %w. Delete that entry, or leave the key out with --skip-unsupported", key, err)
}
