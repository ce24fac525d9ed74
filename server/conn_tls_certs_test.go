package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// startTLS runs a server with a port for TLS, and returns the port's address.
func startTLS(t *testing.T, a *certtest.Authority, change func(*Options)) (*Server, string) {
	t.Helper()
	addr := freeAddrs(t, 1)[0].String()
	_, port, _ := net.SplitHostPort(addr)
	s := startServer(t, func(o *Options) {
		maps.Copy(o.Config, a.Parameters())
		o.Config["tls-port"] = port
		if change != nil {
			change(o)
		}
	})
	return s, addr
}

func dialTLS(t *testing.T, addr string, config *tls.Config) *wire {
	t.Helper()
	nc, err := tls.Dial("tcp", addr, config)
	if err != nil {
		t.Fatal(err)
	}
	return newWire(t, nc)
}

func TestTLS(t *testing.T) {
	a := certtest.New(t)
	_, addr := startTLS(t, a, nil)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := a.Client("client")
		config.MinVersion, config.MaxVersion = version, version
		w := dialTLS(t, addr, config)
		big := strings.Repeat("x", 2<<20)
		if got := w.do("SET big " + big); got != "OK" {
			t.Fatal(got)
		}
		for range 8 { // more than the sockets take at once
			w.send("GET big")
		}
		for range 8 {
			if got := w.read(); got != strconv.Quote(big) {
				t.Fatalf("%x: %d bytes, want %d", version, len(got), len(big)+2)
			}
		}
		if got := w.do("INFO tls"); !strings.Contains(got, `tls_connected_clients:1\r\n`) || strings.Contains(got, "server_cert_serial:none") {
			t.Error(got)
		}
		if got := w.do("QUIT"); got != "OK" {
			t.Error(got)
		}
		if _, err := w.conn.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("after QUIT: %v, want a proper end", err)
		}
	}
}

// TestTLSAllocs: for a command by TLS, crypto/tls allocates 24 bytes whenever it looks for a record, which it does twice.
// The loop allocates nothing else.
func TestTLSAllocs(t *testing.T) {
	if testing.Short() {
		t.Skip("not applicable: the race detector, which runs with -short, makes sync.Pool forget buffers of crypto/tls")
	}
	t.Run("on the loop", func(t *testing.T) { checkTLSAllocs(t, "1", 2) })
	t.Run("on a thread", func(t *testing.T) { checkTLSAllocs(t, "2", 0) })
}

func checkTLSAllocs(t *testing.T, threads string, each int64) {
	a := certtest.New(t)
	s, addr := startTLS(t, a, func(o *Options) { o.Config["io-threads"] = threads })
	w := dialTLS(t, addr, a.Client("client"))
	w.do("SET k v")
	request, reply := []byte("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"), make([]byte, len("$1\r\nv\r\n"))
	turn := func() {
		w.conn.Write(request)
		if _, err := io.ReadFull(w.conn, reply); err != nil || string(reply) != "$1\r\nv\r\n" {
			t.Fatalf("%q, %v", reply, err)
		}
	}
	turn()
	// The profile counts a block of up to 16 tiny objects as one allocation, so the allowance for rare events stays below that share.
	const commands, rare = 2000, 100
	s.Do(func() { s.housekeeping.next = s.clock.Uptime + 3_600_000 })
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	before := loopAllocations()
	for range commands {
		turn()
	}
	if n := loopAllocations() - before; n < each*commands-rare || n > each*commands+rare {
		t.Errorf("the loop has made %d allocations for %d commands, want %d for each", n, commands, each)
	}
}

// loopAllocations returns how many allocations of event loops the heap profile has. testing.AllocsPerRun would also count those of all
// other goroutines.
func loopAllocations() (count int64) {
	runtime.GC() // publishes the profile
	var records []runtime.MemProfileRecord
	n, complete := 0, false
	for !complete {
		records = make([]runtime.MemProfileRecord, n+100)
		n, complete = runtime.MemProfile(records, true)
	}
	inLoop := func(pc uintptr) bool { return strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), ".(*Server).turns") }
	for _, r := range records[:n] {
		if slices.ContainsFunc(r.Stack(), inLoop) {
			count += r.AllocObjects
		}
	}
	return count
}

// TestTLSRecords cuts what a client sends into pieces of every size, and closes the connection behind a command.
func TestTLSRecords(t *testing.T) {
	a := certtest.New(t)
	_, addr := startTLS(t, a, nil)
	for _, size := range []int{1, 7, 100, 1000, 20000} {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		w := newWire(t, tls.Client(pieces{nc, size}, a.Client("client")))
		for i := range 50 {
			w.send("ECHO x" + strings.Repeat(string(rune('a'+i%26)), i*i))
		}
		w.conn.(*tls.Conn).CloseWrite()
		for i := range 50 {
			if got := w.read(); len(got) != i*i+3 {
				t.Fatalf("pieces of %d, reply %d: %.40s", size, i, got)
			}
		}
		if _, err := w.next(); !errors.Is(err, io.EOF) {
			t.Errorf("pieces of %d: %v, want the end", size, err)
		}
	}
}

// pieces sends everything in pieces.
type pieces struct {
	net.Conn
	size int
}

func (p pieces) Write(b []byte) (int, error) {
	for n := 0; n < len(b); n += p.size {
		if _, err := p.Conn.Write(b[n:min(len(b), n+p.size)]); err != nil {
			return n, err
		}
	}
	return len(b), nil
}

func TestTLSCertificateOfClient(t *testing.T) {
	a, stranger := certtest.New(t), certtest.New(t)
	s, addr := startTLS(t, a, func(o *Options) { o.Config["tls-auth-clients-user"] = "CN" })
	admin := newWire(t, s.Dial())
	admin.do("ACL SETUSER ann on ~* +@all")
	admin.do("ACL SETUSER bob off ~* +@all")
	who := func(config *tls.Config) string {
		nc, err := tls.Dial("tcp", addr, config)
		if err != nil {
			return "refused"
		}
		w := newWire(t, nc)
		w.send("ACL WHOAMI")
		got, err := w.next()
		if err != nil {
			return "refused"
		}
		return got
	}
	foreign := stranger.Client("ann")
	foreign.RootCAs = a.Client("").RootCAs
	for _, c := range []struct {
		mode   string
		config *tls.Config
		want   string
	}{
		{"yes", a.Client("ann"), `"ann"`},
		{"yes", a.Client("bob"), `"default"`}, // who is off
		{"yes", a.Client("nobody"), `"default"`},
		{"yes", a.Client(""), "refused"},
		{"yes", foreign, "refused"},
		{"optional", a.Client(""), `"default"`},
		{"optional", foreign, "refused"},
		{"no", a.Client(""), `"default"`},
	} {
		admin.do("CONFIG SET tls-auth-clients " + c.mode)
		if got := who(c.config); got != c.want {
			t.Errorf("tls-auth-clients %s: %s, want %s", c.mode, got, c.want)
		}
	}
	if got := admin.do("ACL LOG"); !strings.Contains(got, `"tls-cert"`) || !strings.Contains(got, `"username" "nobody"`) {
		t.Error(got)
	}
	admin.do("CONFIG SET tls-auth-clients yes tls-auth-clients-user URI")
	uri, _ := url.Parse("spiffe://shop/ann")
	admin.do("ACL SETUSER " + uri.String() + " on +@all")
	pair, err := tls.LoadX509KeyPair(a.Issue("carl", func(c *x509.Certificate) { c.URIs = []*url.URL{{Path: "x"}, uri} }))
	if err != nil {
		t.Fatal(err)
	}
	config := a.Client("")
	config.Certificates = []tls.Certificate{pair}
	if got := who(config); got != `"spiffe://shop/ann"` {
		t.Errorf("by URI: %s", got)
	}
}

// TestTLSReload changes certificates while clients are served.
func TestTLSReload(t *testing.T) {
	a := certtest.New(t)
	var log bytes.Buffer // the test reads it when the loop has written
	s, addr := startTLS(t, a, func(o *Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	admin := newWire(t, s.Dial())
	serial := func() string {
		w := dialTLS(t, addr, a.Client("client"))
		defer w.conn.Close()
		return w.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	w := dialTLS(t, addr, a.Client("client"))
	var replies atomic.Int64
	var load sync.WaitGroup
	stop := make(chan struct{})
	load.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				if w.do("INCR n") == "" {
					return
				}
				replies.Add(1)
			}
		}
	})
	first := serial()
	cert, key := a.Issue("server", nil) // in place of the old files
	if serial() != first {
		t.Error("new files are in force before anybody said so")
	}
	if got := admin.do("CONFIG SET tls-cert-file " + cert); got != "OK" {
		t.Fatal(got)
	}
	second := serial()
	if second == first {
		t.Error("the old certificate is still in force")
	}
	a.Issue("server", nil)
	if got := admin.do("CONFIG SET tls-cert-file " + cert + " maxclients 4000000000"); !strings.Contains(got, "'maxclients'") {
		t.Error(got)
	}
	if serial() != second {
		t.Error("a CONFIG SET that failed has put new files into force")
	}
	if err := os.WriteFile(key, []byte("half a fi"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := admin.do("CONFIG SET maxclients 500 tls-cert-file " + cert + " tls-protocols TLSv1.3")
	if !strings.Contains(got, "Unable to update TLS configuration") || !strings.Contains(got, key) {
		t.Errorf("got %s, want the file's name", got)
	}
	if got := admin.do("CONFIG GET tls-protocols"); got != `["tls-protocols" ""]` {
		t.Error(got)
	}
	if serial() != second {
		t.Error("a bad file has changed what was in force")
	}
	s.ReloadCertificates() // as SIGHUP does
	if !strings.Contains(log.String(), "keeping the current certificates") || !strings.Contains(log.String(), key) || serial() != second {
		t.Errorf("after a reload of a bad file: %s", &log)
	}
	tomorrow := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(24 * time.Hour) }
	a.Issue("server", tomorrow)
	if s.ReloadCertificates(); serial() != second {
		t.Error("a reload has activated a certificate that is not valid yet")
	}
	a.Issue("server", nil)
	early, earlyKey := a.Issue("early", tomorrow)
	got = admin.do("CONFIG SET tls-client-cert-file " + early + " tls-client-key-file " + earlyKey)
	if !strings.Contains(got, early+": the new certificate is valid only from") {
		t.Errorf("CONFIG SET of a client certificate that is not valid yet = %s, want an error", got)
	}
	if s.ReloadCertificates(); serial() == second {
		t.Error("a reload has not read the new files")
	}
	close(stop)
	load.Wait()
	if replies.Load() == 0 {
		t.Error("the client that was connected all the time has got no reply")
	}
}

// TestTLSAfterReload: a server that takes the place of another one has the certificate that CONFIG SET gave that one.
func TestTLSAfterReload(t *testing.T) {
	a := certtest.New(t)
	cert, key := a.Issue("next", nil)
	_, addr := startTLS(t, a, func(o *Options) {
		m := newMemoryStore()
		m.auto = true
		o.OpenStore = func(string, string) (Store, error) { return m, nil }
		o.Settings = map[string]string{"tls-cert-file": cert, "tls-key-file": key}
	})
	w := dialTLS(t, addr, a.Client("client"))
	for strings.HasPrefix(w.do("PING"), "-LOADING") {
	}
	w = dialTLS(t, addr, a.Client("client"))
	if got := w.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName; got != "next" {
		t.Errorf("the certificate is that of %q: %s", got, w.do("INFO persistence"))
	}
}

func TestTLSPorts(t *testing.T) {
	a := certtest.New(t)
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	var plain string
	s.Do(func() { plain = s.Addr() })
	w := dialTCP(t, plain)
	addr := freeAddrs(t, 1)[0].String()
	_, port, _ := net.SplitHostPort(addr)
	if got := w.do("CONFIG SET tls-port " + port); !strings.Contains(got, "tls-cert-file is not set") {
		t.Error(got)
	}
	set := "CONFIG SET tls-port " + port
	for name, value := range a.Parameters() {
		set += " " + name + " " + value
	}
	if got := w.do(set); got != "OK" {
		t.Fatal(got)
	}
	if got := w.do("CONFIG SET port 0"); got != "OK" {
		t.Error(got)
	}
	if _, err := net.Dial("tcp", plain); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("port 0: %v", err)
	}
	secure := dialTLS(t, addr, a.Client("client"))
	if got := secure.do("INFO server"); !strings.Contains(got, `tcp_port:`+port+`\r\n`) {
		t.Error(got)
	}
	if got := w.do("CONFIG SET tls-port 0"); got != "OK" {
		t.Error(got)
	}
	if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("tls-port 0: %v", err)
	}
	if got := secure.do("PING"); got != "PONG" {
		t.Error(got)
	}
	for want, parameters := range map[string]map[string]string{
		"tls-cert-file is not set":                    {"tls-port": port},
		"tls-protocols: \"SSLv3\" is none of TLSv1, ": {"tls-protocols": "SSLv3"},
	} {
		if _, err := New(Options{Addr: "none", Dir: t.TempDir(), Config: parameters}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// TestTLSHostile holds that those who never finish a handshake cost nobody else anything, and lose their connections.
func TestTLSHostile(t *testing.T) {
	a := certtest.New(t)
	var now atomic.Int64
	now.Store(time.Now().UnixMicro())
	s, addr := startTLS(t, a, func(o *Options) {
		o.Clock = now.Load
		o.Config["maxclients"] = "40"
	})
	hello := recordHello(t, a.Client("client"))
	var hostile []net.Conn
	for i := range 40 {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(time.Now().Add(time.Minute))
		switch i % 4 {
		case 0: // silent
		case 1:
			nc.Write(hello[:len(hello)/2])
		case 2: // never answers
			nc.Write(hello)
		case 3:
			nc.Write([]byte("*1\r\n$4\r\nPING\r\n"))
			if reply, err := io.ReadAll(nc); err != nil && !errors.Is(err, syscall.ECONNRESET) || bytes.Contains(reply, []byte("PONG")) {
				t.Errorf("plain text: %q, %v", reply, err)
			}
			continue
		}
		hostile = append(hostile, nc)
	}
	admin := newWire(t, s.Dial())
	admin.awaitInfo("tls", "tls_handshakes_in_progress:30")
	now.Add(2_000_000)
	s.Wake()
	for range 20 { // there is room for 9. The oldest of the others make place
		if got := dialTLS(t, addr, a.Client("client")).do("PING"); got != "PONG" {
			t.Fatal(got)
		}
	}
	now.Add(9_000_000)
	s.Wake()
	for _, nc := range hostile {
		if _, err := io.Copy(io.Discard, nc); err != nil && !errors.Is(err, syscall.ECONNRESET) {
			t.Fatalf("a handshake of 11 seconds goes on: %v", err)
		}
	}
	admin.awaitInfo("tls", "tls_handshakes_in_progress:0")
	s.await(t, "the goroutines of the handshakes to end", func() bool { return s.sockets.Handshakes.Goroutines() == 0 })
}

// awaitInfo returns when INFO has a line.
func (w *wire) awaitInfo(section, line string) {
	w.t.Helper()
	got := ""
	for range testwait.Polls() {
		if got = w.do("INFO " + section); strings.Contains(got, line+`\r\n`) {
			return
		}
	}
	w.t.Fatalf("no %s in %s", line, got)
}

// recordHello returns the first message of a client.
func recordHello(t *testing.T, config *tls.Config) []byte {
	near, far := net.Pipe()
	defer near.Close()
	go tls.Client(far, config).Handshake()
	buf := make([]byte, 16<<10)
	n, err := near.Read(buf)
	if err != nil {
		t.Fatal(err)
	}
	return buf[:n]
}

// A refused connection must not count as a handshake, whose end would later make room for a client that does not fit.
func TestTLSRefusalLeavesNoHandshake(t *testing.T) {
	s, addr := startTLS(t, certtest.New(t), func(o *Options) { o.Config["maxclients"] = "1" })
	admin := newWire(t, s.Dial())
	admin.do("PING")
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	admin.awaitInfo("stats", "rejected_connections:1")
	if got := admin.do("INFO tls"); !strings.Contains(got, "tls_handshakes_in_progress:0") {
		t.Error(got)
	}
}
