package redisrepl

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/evald/evald/internal/base/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
)

// This file asks a replica whether a full sync would destroy anything. PSYNC does not tell: a Redis that has restarted from its AOF
// sends the same request as one that has never had data. Any goroutine may call it.

// OverwriteOption of REPLCONF tells an evald primary that the server with the given replication ID may lose its data.
const OverwriteOption = "evald-overwrite"

const (
	askTimeout = 5 * time.Second
	maxInfo    = 1 << 20 // bytes
)

// CheckEmpty returns nil if the server at addr is a replica without keys and libraries. Otherwise the error says what it has, or
// why that is unknown. config and password may be zero.
func CheckEmpty(addr string, config *tls.Config, password string) error {
	info, err := askInfo(addr, config, password)
	switch {
	case err != nil:
		return fmt.Errorf("it could not be asked whether it has data (%w)", err)
	case info["master_link_status"] != "down" && info["link_down"] != "1": // behind NAT, the address can be another server's
		return errors.New("it could not be asked whether it has data (another server has its address)")
	case info.Keys() > 0 || info.Int("number_of_libraries") > 0:
		return fmt.Errorf("it has %d keys and %d libraries", info.Keys(), info.Int("number_of_libraries"))
	}
	return nil
}

func askInfo(addr string, config *tls.Config, password string) (reply.Info, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	conn, err := tcpconn.Dial(ctx, "tcp", addr, config, askTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(askTimeout))
	r := bufio.NewReader(conn)
	if password != "" { // if it is refused, INFO may still work
		conn.Write(Command("AUTH", password))
		if _, err := readLine(r); err != nil {
			return nil, err
		}
	}
	conn.Write(Command("INFO")) // the read reports a failure
	h, err := reply.ReadHeader(r, maxInfo)
	if err != nil {
		return nil, err
	}
	if h.Kind != '$' || h.Len < 0 || h.Len > maxInfo {
		code, _, _ := strings.Cut(string(h.Text), " ")
		return nil, fmt.Errorf("it refused INFO with %.20q", code)
	}
	text, err := reply.ReadBody(r, h.Len)
	return reply.ParseInfo(string(text)), err
}
