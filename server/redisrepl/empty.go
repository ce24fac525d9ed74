package redisrepl

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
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
	conn, r, err := dialReplica(addr, config, password)
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	text, err := readInfo(conn, r)
	info := reply.ParseInfo(text)
	return info.Keys(), info.Int("number_of_libraries"), cmp.Or(err, checkWaiting(info))
}

// checkWaiting fails unless INFO is that of a replica without a link. Behind NAT, the address can be another server's.
func checkWaiting(info reply.Info) error {
	if info["master_link_status"] != "down" && info["link_down"] != "1" {
		return errors.New("another server has its address")
	}
	return nil
}

// dialReplica returns a connection that lasts for askTimeout.
func dialReplica(addr string, config *tls.Config, password string) (net.Conn, *bufio.Reader, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	conn, err := tcpconn.Dial(ctx, "tcp", addr, config, askTimeout)
	if err != nil {
		return nil, nil, err
	}
	conn.SetDeadline(time.Now().Add(askTimeout))
	r := bufio.NewReader(conn)
	if password != "" { // if it is refused, INFO may still work
		conn.Write(respclient.AppendCommand(nil, "AUTH", password))
		if _, err := readLine(r); err != nil {
			conn.Close()
			return nil, nil, err
		}
	}
	return conn, r, nil
}

func readInfo(conn net.Conn, r *bufio.Reader) (string, error) {
	conn.Write(respclient.AppendCommand(nil, "INFO")) // the read reports a failure
	h, err := reply.ReadHeader(r, maxInfo)
	if err != nil {
		return "", err
	}
	if h.Kind != '$' || h.Len < 0 || h.Len > maxInfo {
		code, _, _ := strings.Cut(string(h.Text), " ")
		return "", fmt.Errorf("it refused INFO with %.20q", code)
	}
	text, err := reply.ReadBody(r, h.Len)
	return string(text), err
}
