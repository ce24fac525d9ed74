package cli

// This file has how a command line names servers: by HOST:PORT, the path of a Unix socket or a URL, with flags for the login
// and TLS. Passwords stand in a URL or in REDISCLI_AUTH, and never in a message.

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/tidwall/resp"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/respclient"
)

// endpoint is the address of a server, and how to get in.
type endpoint struct {
	addr           string // as respclient.Dial takes it; without a password, for messages
	user, password string
	fromVariable   bool // the password is that of REDISCLI_AUTH, which a server may not need
	tls            bool
	trust          *tls.Config // with tls; nil stands for the signers that this machine trusts
	db             int         // the database the URL names, allDatabases if it names none

	keys *ownkeys.Tracker // nil unless trackKeys has set it
}

const allDatabases = transfer.AllDatabases

// addressForms says in the help of a flag what it takes.
const addressForms = "`HOST:PORT`, the path of a Unix socket or redis[s]://[user[:password]@]host[:port]"

// accessFlags returns the flags of every command that talks to a server, by redis-cli's names.
func accessFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "log in as `USER`, with the password in the variable REDISCLI_AUTH"},
		&cli.BoolFlag{Name: "tls", Usage: "use TLS, as with a rediss:// URL"},
		&cli.StringFlag{Name: "cacert", Usage: "use the CA certificates in `FILE` instead of the system's"},
		&cli.StringFlag{Name: "cert", Usage: "use the client certificate in `FILE`"},
		&cli.StringFlag{Name: "key", Usage: "`FILE` with the private key of --cert"},
		&cli.StringFlag{Name: "sni", Usage: "the host `NAME` that the server's certificate must have"},
		&cli.BoolFlag{Name: "insecure", Usage: "skip certificate verification (allows man-in-the-middle attacks)"},
	}
}

// server returns the server that a flag names, with the other flags for it.
func (a *App) server(c *cli.Context, flag string) (endpoint, error) {
	list, err := a.servers(c, c.String(flag))
	if err != nil {
		return endpoint{}, fmt.Errorf("--%s: %w", flag, err)
	}
	return list[0], nil
}

// servers returns servers with the flags for them. --user and REDISCLI_AUTH are for the first only, unless its URL has a
// login: no password shall go to another server by mistake.
func (a *App) servers(c *cli.Context, addrs ...string) ([]endpoint, error) {
	trust, err := trustFlags(c)
	if err != nil {
		return nil, err
	}
	var list []endpoint
	secured := false
	for _, addr := range addrs {
		e, err := parseEndpoint(addr)
		if err != nil {
			return nil, err
		}
		e.tls, e.trust = e.tls || c.Bool("tls"), trust
		secured = secured || e.tls
		list = append(list, e)
	}
	if trust != nil && !secured {
		return nil, errors.New("--cacert, --cert, --key, --sni and --insecure need --tls or a rediss:// URL")
	}
	first := &list[0]
	if first.user == "" && first.password == "" || c.IsSet("user") {
		first.user = c.String("user")
	}
	if first.password == "" {
		first.password = variable(a.Environ, "REDISCLI_AUTH")
		first.fromVariable = true
	}
	return list, nil
}

// trustFlags returns nil if no flag says whom to trust.
func trustFlags(c *cli.Context) (*tls.Config, error) {
	config := &tls.Config{ServerName: c.String("sni"), InsecureSkipVerify: c.Bool("insecure")}
	given := config.ServerName != "" || config.InsecureSkipVerify
	if file := c.String("cacert"); file != "" {
		text, err := textfile.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		config.RootCAs, given = x509.NewCertPool(), true
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("--cacert: there is no certificate in PEM format in %s", file)
		}
	}
	if cert, key := c.String("cert"), c.String("key"); cert != "" || key != "" {
		if cert == "" || key == "" {
			return nil, errors.New("--cert and --key must be used together")
		}
		pair, err := loadKeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("--cert, --key: %w", err)
		}
		config.Certificates, given = []tls.Certificate{pair}, true
	}
	if !given {
		return nil, nil
	}
	return config, nil
}

func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := textfile.ReadFile(certFile)
	key, keyErr := textfile.ReadFile(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// parseEndpoint reads HOST:PORT, a path, or redis[s]://[user:password@]host[:port][/db].
func parseEndpoint(s string) (endpoint, error) {
	if !strings.Contains(s, "://") {
		if network, _ := respclient.Network(s); network == "tcp" && strings.Contains(s, "@") {
			return endpoint{}, errors.New("credentials need a URL: redis://user:password@host:port") // errors would show s
		}
		return endpoint{addr: bracketIPv6(s), db: allDatabases}, nil
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" {
		// The error of url.Parse would repeat the password.
		return endpoint{}, fmt.Errorf("not a URL of the form redis[s]://[user:password@]host[:port][/db]")
	}
	e := endpoint{addr: u.Host, user: u.User.Username(), tls: u.Scheme == "rediss", db: allDatabases}
	e.password, _ = u.User.Password()
	if u.Port() == "" {
		e.addr = strings.TrimSuffix(u.Host, ":") + ":6379"
	}
	if path := strings.Trim(u.Path, "/"); path != "" {
		if e.db, err = strconv.Atoi(path); err != nil || e.db < 0 {
			return endpoint{}, errors.New("the URL's path is not a database number") // but perhaps a password
		}
	}
	return e, nil
}

// bracketIPv6 turns ::1:7000, as INFO and `evald cluster status` print an address, into [::1]:7000. Any other text stays as it is.
func bracketIPv6(addr string) string {
	colon := max(0, strings.LastIndexByte(addr, ':'))
	if ip, err := netip.ParseAddr(addr[:colon]); err != nil || !ip.Is6() {
		return addr
	}
	return "[" + addr[:colon] + "]" + addr[colon:]
}

// dial connects and logs in. The connection closes when ctx ends.
func (e endpoint) dial(ctx context.Context) (*respclient.Client, error) {
	return remote.Dial(e.openNode).Client(ctx, e.addr)
}

// open returns a connection that is logged in.
func (e endpoint) open(ctx context.Context) (net.Conn, error) {
	conn, err := e.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := e.logIn(respclient.New(conn)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("log in to %s: %w", e.addr, err)
	}
	if err := remote.SeeRaft(respclient.New(conn)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect to %s: %w", e.addr, err)
	}
	return e.adopt(conn)
}

// openDatabase is open, and selects the database that the URL names.
func (e endpoint) openDatabase(ctx context.Context) (net.Conn, error) {
	conn, err := e.open(ctx)
	if err != nil || e.db <= 0 {
		return conn, err
	}
	if _, err := respclient.New(conn).Do("SELECT", strconv.Itoa(e.db)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("select database %d on %s: %w", e.db, e.addr, err)
	}
	return conn, nil
}

// connect returns a connection that is not logged in yet.
func (e endpoint) connect(ctx context.Context) (net.Conn, error) {
	network, address := respclient.Network(e.addr)
	var config *tls.Config
	if e.tls {
		config = cmp.Or(e.trust, &tls.Config{})
		if config.ServerName == "" && network == "unix" {
			config = config.Clone()
			config.ServerName = "localhost"
		}
	}
	conn, err := tcpconn.Dial(ctx, network, address, config, tcpconn.ToolSilence)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", e.addr, respclient.RootCause(err))
	}
	return conn, nil
}

func (e endpoint) logIn(c *respclient.Client) error {
	if e.user == "" && e.password == "" {
		return nil
	}
	_, err := c.Do(respclient.Login(e.user, e.password)...)
	if err != nil && e.fromVariable && e.user == "" && strings.Contains(err.Error(), "without any password configured") {
		return nil // the variable is for other servers, too
	}
	return err
}

// at returns another node of the same cluster.
func (e endpoint) at(addr string) endpoint {
	e.addr = addr
	return e
}

func (e endpoint) openNode(ctx context.Context, addr string) (net.Conn, error) {
	return e.at(addr).open(ctx)
}

// shards returns nil unless the server is a shard of evald.
func (e endpoint) shards(ctx context.Context) (*remote.Cluster, error) {
	return remote.Open(ctx, e.addr, e.openNode)
}

// leaders returns the server or, if it is a shard, the leaders of all shards.
func (e endpoint) leaders(ctx context.Context) (list []endpoint, err error) {
	shards, err := e.shards(ctx)
	if shards == nil {
		return []endpoint{e}, err
	}
	states, err := shards.Survey(ctx)
	for i := range states {
		list = append(list, e.at(states[i].Addr))
	}
	return list, err
}

// do runs a command on a connection of its own.
func (e endpoint) do(ctx context.Context, command ...string) (resp.Value, error) {
	c, err := e.dial(ctx)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(command...)
}
