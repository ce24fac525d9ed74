package redisrepl

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// This file asks a replica whether a full sync would destroy anything. PSYNC does not tell: a Redis that has restarted from its AOF
// sends the same request as one that has never had data. Any goroutine may call it.

// OverwriteOption of REPLCONF tells an evald primary that the server with the given replication ID may lose its data.
const OverwriteOption = "evald-overwrite"

const (
	askTimeout = 5 * time.Second
	maxInfo    = 1 << 20 // bytes
)

// AskSize returns what the replica at addr has. config and password may be zero.
func AskSize(addr string, config *tls.Config, password string) (keys, libraries int64, err error) {
	info, err := askInfo(addr, config, password)
	if err == nil && info["master_link_status"] != "down" && info["link_down"] != "1" { // behind NAT, the address can be another server's
		err = errors.New("another server has its address")
	}
	return info.Keys(), info.Int("number_of_libraries"), err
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
		conn.Write(respclient.AppendCommand(nil, "AUTH", password))
		if _, err := readLine(r); err != nil {
			return nil, err
		}
	}
	conn.Write(respclient.AppendCommand(nil, "INFO")) // the read reports a failure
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
