package server

// Live queries under random writes, expiry, rollbacks, deploys, ACL changes, failovers and slot moves. After every few steps,
// each subscriber's last value must become equal to a fresh FCALL_RO. No subscriber may ever see "poison", which only writes
// that are rolled back or never committed store, nor a step number below an earlier one.

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const liveLibrary = `#!lua name=model
local views = {
  step = function(k) return redis.call('GET', k .. 'step') end,
  version = function(k) return %d end,
  string = function(k) return redis.call('GET', k .. 's') end,
  hash = function(k) return redis.call('HMGET', k .. 'h', 'a', 'b', 'c') end,
  zset = function(k) return redis.call('ZRANGE', k .. 'z', 0, 4, 'REV', 'WITHSCORES') end,
  pointer = function(k) return redis.call('GET', k .. (redis.call('GET', k .. 'p') or 's')) end,
  json = function(k) return redis.call('JSON.GET', k .. 'j') end,
  bloom = function(k) return redis.call('BF.MEXISTS', k .. 'b', 'a', 'b', 'c') end,
  group = function(k) return redis.call('EXISTS', k .. 'x') == 1 and redis.call('XPENDING', k .. 'x', 'g')[1] end,
  search = function(k) return redis.call('FT.SEARCH', 'ix', '@n:[5 +inf]', 'LIMIT', 0, 0) end,
  terms = function(k) return redis.call('TS.QUERYINDEX', 'color=a') end,
}
redis.register_function{function_name = 'view', flags = {'no-writes'}, callback = function(keys, args) return views[args[1]](keys[1]) end}
redis.register_function('undone', function(keys, args)
  redis.call('SET', keys[1] .. 's', 'poison')
  redis.call('HSET', keys[1] .. 'h', 'a', 'poison')
  local deadline = os.clock() + args[1] / 1000
  while os.clock() < deadline do end -- long enough to be preempted
  redis.rollback('UNDONE')
end)`

// liveClient is a connection that reports errors, because faults close it.
type liveClient struct {
	net.Conn
	r *bufio.Reader
}

func dialLive(addr, user string) (*liveClient, error) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &liveClient{nc, bufio.NewReader(nc)}
	if v, err := c.do("AUTH", user, "any"); err != nil || v.Kind == '-' {
		nc.Close()
		return nil, fmt.Errorf("AUTH: %s %v", v.Text, err)
	}
	return c, nil
}

func (c *liveClient) do(args ...string) (reply.Value, error) {
	var words [][]byte
	for _, a := range args {
		words = append(words, []byte(a))
	}
	c.SetDeadline(time.Now().Add(testwait.Timeout))
	defer c.SetDeadline(time.Time{})
	if _, err := c.Write(respclient.AppendCommand(nil, words...)); err != nil {
		return reply.Value{}, err
	}
	return reply.Read(c.r)
}

// asJSON is the documented form of a reply, as encoding/json decodes it.
func asJSON(v reply.Value) any {
	switch {
	case v.Null:
		return nil
	case v.Kind == ':':
		n, _ := strconv.ParseFloat(v.Text, 64)
		return n
	case v.Kind == '-':
		return map[string]any{"error": v.Text}
	case v.Kind == '*':
		list := []any{}
		for _, e := range v.Elems {
			list = append(list, asJSON(e))
		}
		return list
	case !utf8.ValidString(v.Text):
		return map[string]any{"base64": base64.StdEncoding.EncodeToString([]byte(v.Text))}
	}
	return v.Text
}

// liveWatcher is a subscriber that connects again whenever it is told to or disconnected.
type liveWatcher struct {
	key, view, user string

	mu   sync.Mutex
	conn net.Conn
	last map[string]any // nil: it has no subscription
	done bool
}

type liveModel struct {
	t        *testing.T
	rng      *rand.Rand
	addrs    []string
	sharded  bool
	faults   []func()
	timeout  time.Duration
	watchers []*liveWatcher
	conns    map[string]*liveClient // by user and key
	step     int
}

var liveKeys = []string{"{a}", "{b}"}

func newLiveModel(t *testing.T, seed int, addrs []string) *liveModel {
	m := &liveModel{t: t, rng: rand.New(rand.NewPCG(uint64(seed), 0)), addrs: addrs, timeout: testwait.Timeout,
		conns: map[string]*liveClient{}}
	t.Cleanup(m.dropConns)
	return m
}

func (m *liveModel) dropConns() {
	for _, c := range m.conns {
		c.Close()
	}
	clear(m.conns)
}

var notHere = regexp.MustCompile(`^(MOVED|CLUSTERDOWN|TRYAGAIN|LOADING) `)

// do runs a command where key is served, and repeats it after a fault.
func (m *liveModel) do(user, key string, args ...string) reply.Value {
	m.t.Helper()
	var v reply.Value
	addr := ""
	proctest.Eventually(m.t, func() (err error) {
		c := m.conns[user+key]
		if c == nil {
			if addr == "" {
				addr = m.addrs[rand.IntN(len(m.addrs))]
			}
			if c, err = dialLive(addr, user); err != nil {
				addr = ""
				return err
			}
			m.conns[user+key] = c
		}
		if v, err = c.do(args...); err == nil && (v.Kind != '-' || !notHere.MatchString(v.Text)) {
			return nil
		}
		if addr = ""; strings.HasPrefix(v.Text, "MOVED") {
			addr = strings.Fields(v.Text)[2]
		}
		c.Close()
		delete(m.conns, user+key)
		return fmt.Errorf("%.80q: %s %v", args, v.Text, err)
	})
	return v
}

func (m *liveModel) write(key, format string, values ...any) reply.Value {
	words, _ := reply.Words(strings.ReplaceAll(fmt.Sprintf(format, values...), "@", key))
	return m.do("default", key, words...)
}

func (m *liveModel) must(v reply.Value) {
	m.t.Helper()
	if v.Kind == '-' {
		m.t.Fatal(v.Text)
	}
}

func (m *liveModel) deploy() {
	m.must(m.do("default", "", "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(liveLibrary, m.step)))
}

func (m *liveModel) start() {
	m.deploy()
	m.must(m.do("default", "", "ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all"))
	m.must(m.write("{a}", "FT.CREATE ix PREFIX 1 @d SCHEMA n NUMERIC"))
	var all sync.WaitGroup
	for _, key := range liveKeys {
		for _, view := range strings.Fields("step step version string string hash zset pointer json bloom group search terms") {
			w := &liveWatcher{key: key, view: view, user: []string{"default", "app"}[len(m.watchers)%2]}
			m.watchers = append(m.watchers, w)
			rng := rand.New(rand.NewPCG(m.rng.Uint64(), 0))
			all.Go(func() { m.watch(w, rng) })
		}
	}
	m.t.Cleanup(func() {
		for _, w := range m.watchers {
			w.mu.Lock()
			if w.done = true; w.conn != nil {
				w.conn.Close()
			}
			w.mu.Unlock()
		}
		all.Wait()
	})
}

func (m *liveModel) watch(w *liveWatcher, rng *rand.Rand) {
	retry := time.NewTicker(testwait.Workload(20 * time.Millisecond))
	defer retry.Stop()
	for addr, done := "", false; !done; <-retry.C {
		if addr == "" {
			addr = m.addrs[rng.IntN(len(m.addrs))]
		}
		c, err := dialLive(addr, w.user)
		w.mu.Lock()
		if done, addr = w.done, ""; err == nil {
			w.conn = c
		}
		w.mu.Unlock()
		if err != nil {
			continue
		}
		if !done {
			addr = m.listen(w, c, rng)
		}
		c.Close()
		w.mu.Lock()
		w.last = nil
		w.mu.Unlock()
	}
}

// listen subscribes in one of the possible ways, and returns the address of a redirect.
func (m *liveModel) listen(w *liveWatcher, c *liveClient, rng *rand.Rand) (moved string) {
	if rng.IntN(2) == 0 {
		c.do("READONLY") // a follower then serves it
	}
	c.do("HELLO", strconv.Itoa(2+rng.IntN(2)))
	v, err := c.do([]string{"SUBSCRIBE", "SSUBSCRIBE"}[rng.IntN(2)], fmt.Sprintf(`__live__:["view",[%q],[%q]]`, w.key, w.view))
	if strings.HasPrefix(v.Text, "MOVED") {
		return strings.Fields(v.Text)[2]
	}
	for newest := 0; err == nil && v.Kind != '-'; {
		if v, err = reply.Read(c.r); err != nil || !strings.HasSuffix(v.Elems[0].Text, "message") {
			break
		}
		var message map[string]any
		if text := v.Elems[2].Text; json.Unmarshal([]byte(text), &message) != nil || strings.Contains(text, "poison") {
			m.t.Errorf("%s of %s got %s", w.view, w.key, text)
		}
		if text, ok := message["value"].(string); ok && w.view == "step" {
			step, _ := strconv.Atoi(text)
			if step < newest {
				m.t.Errorf("%s got step %d after %d", w.key, step, newest)
			}
			newest = step
		}
		delete(message, "hash")
		w.mu.Lock()
		w.last = message
		w.mu.Unlock()
	}
	return ""
}

// converge returns an error if a subscriber stays at another value than FCALL_RO's.
func (m *liveModel) converge() error {
	for _, w := range m.watchers {
		var err error
		for range testwait.PollsWithin(m.timeout) {
			v := m.do(w.user, w.key, "FCALL_RO", "view", "1", w.key, w.view)
			want := map[string]any{"value": asJSON(v)}
			if v.Kind == '-' {
				want = map[string]any{"error": v.Text}
			}
			w.mu.Lock()
			got := w.last
			w.mu.Unlock()
			if reflect.DeepEqual(got, want) {
				err = nil
				break
			}
			err = fmt.Errorf("step %d: %s of %s stays at %v for %s, want %v", m.step, w.view, w.key, got, w.user, want)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *liveModel) randomWrite() {
	key, n := liveKeys[m.rng.IntN(len(liveKeys))], m.rng.IntN(10)
	pick := func(words string) string {
		list := strings.Fields(words)
		return list[m.rng.IntN(len(list))]
	}
	field, any := pick("a b c"), pick("s s2 h z j b x da db dc ta tb")
	m.write(key, "SET @step %d", m.step)
	switch m.rng.IntN(24) {
	case 0, 1:
		m.write(key, `SET @%s %s`, pick("s s2"), pick(`one two "\xff\x00" "\"\n"`))
	case 2:
		m.write(key, "SET @p %s", pick("s s2"))
	case 3:
		m.write(key, "HSET @h %s %d", field, n)
	case 4:
		m.write(key, "HPEXPIRE @h %d FIELDS 1 %s", 1+5*n, field)
	case 5:
		m.write(key, "ZINCRBY @z %d %s", n, field)
	case 6: // a large value has a row for each element
		m.do("default", key, "EVAL", "for i = 1, 200 do redis.call('ZADD', KEYS[1], i % 7, i) end", "1", key+"z")
	case 7:
		m.write(key, `JSON.SET @j %s '{"n":%d}'`, pick("$ $.n"), n)
	case 8:
		m.write(key, "BF.ADD @b %s", field)
	case 9:
		m.write(key, "XGROUP CREATE @x g 0 MKSTREAM")
		m.write(key, "XADD @x * f v")
	case 10:
		m.write(key, "XREADGROUP GROUP g c COUNT 1 STREAMS @x >")
	case 11, 12:
		m.write(key, "HSET @d%s n %d", field, n)
	case 13:
		m.write(key, "TS.%s @t%s LABELS color %s", pick("CREATE ALTER"), pick("a b"), pick("a a b"))
	case 14:
		m.write(key, "PEXPIRE @%s %d", any, 1+5*n)
	case 15:
		m.write(key, "DEL @%s", any)
	case 16:
		m.write(key, "RENAME %s", strings.ReplaceAll(pick("@s,@s2 @s2,@s @da,@other @other,@db @ta,@tb"), ",", " "))
	case 17:
		m.write(key, "MOVE @%s 1", any)
	case 18, 19:
		if v := m.write(key, "FCALL undone 1 @ %d", []int{0, 5}[n%2]); !strings.Contains(v.Text, "UNDONE") {
			m.t.Errorf("the rollback replied %s", v.Text)
		}
	case 20:
		m.deploy()
	case 21:
		m.write("", "FUNCTION ROLLBACK model")
	case 22:
		m.must(m.do("default", "", "ACL", "SETUSER", "app", "+@all", "resetkeys", pick("~* ~* ~{a}* ~{?}"), pick("+get +get -get -fcall_ro")))
	case 23:
		if !m.sharded { // database 1 has no step, which so only disappears
			m.write("", "%s", []string{"FLUSHDB", "SWAPDB 0 1", "SWAPDB 0 1"}[n%3])
			m.write("{a}", "FT.CREATE ix PREFIX 1 @d SCHEMA n NUMERIC")
			m.do("default", "", "EVAL", "redis.call('SELECT', 1) redis.call('DEL', '{a}step') redis.call('DEL', '{b}step')", "0")
		}
	}
}

// run makes that many steps, of which one in faultEvery is a fault.
func (m *liveModel) run(steps, faultEvery int) error {
	for range steps {
		m.step++
		if m.randomWrite(); len(m.faults) > 0 && m.step%faultEvery == 0 {
			m.faults[m.step/faultEvery%len(m.faults)]()
			m.dropConns()
		}
		if m.rng.IntN(3) > 0 {
			continue
		}
		if err := m.converge(); err != nil {
			return err
		}
	}
	return m.converge()
}

func forLiveSeeds(t *testing.T, f func(t *testing.T, seed int)) {
	for seed := range testseed.RangeFrom(1, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { f(t, seed) })
	}
}

func TestLiveModel(t *testing.T) {
	testtier.Slow(t)
	forLiveSeeds(t, func(t *testing.T, seed int) {
		c, leader := newFakeCluster(t, 3, func(o *Options) { o.Config["live-min-interval"] = "1" }), 0
		m := newLiveModel(t, seed, []string{c.nodes[0].options.Addr, c.nodes[1].options.Addr, c.nodes[2].options.Addr})
		failover := func() {
			leader = (leader + 1 + m.rng.IntN(2)) % 3
			c.elect(leader)
			m.dropConns()
			c.dial(leader).untilContains("master", "ROLE", 1)
		}
		loseWrite := func() {
			w, s := c.dial(leader), c.running(leader)
			c.hold()
			w.send("MSET {a}s poison {b}s poison lost 1")
			for written := false; !written; {
				s.Do(func() { written = s.ks.DB(0).Alive([]byte("lost")) })
			}
			s.settle() // the queries run with it
			c.depose()
			c.release()
			failover()
		}
		m.faults = []func(){failover, loseWrite}
		m.start()
		if err := m.run(400, 80); err != nil {
			t.Fatal(err)
		}
	})
}

func TestLiveModelOnShards(t *testing.T) {
	testtier.Slow(t)
	bin := proctest.Build(t)
	forLiveSeeds(t, func(t *testing.T, seed int) {
		shards := proctest.StartShards(t, bin, 2, 3, proctest.DefaultTimeouts)
		var addrs []string
		for i := range 6 {
			addrs = append(addrs, shards.Addr(i%2, i/2))
		}
		m := newLiveModel(t, seed, addrs)
		move := func() {
			key := liveKeys[m.rng.IntN(2)]
			slot, from := strconv.Itoa(int(engine.Slot([]byte(key)))), 0
			if _, err := proctest.Do(shards.LeaderAddr(t, 0), "EXISTS", key); err != nil {
				from = 1
			}
			proctest.Eventually(t, func() error {
				id, err := proctest.Do(shards.LeaderAddr(t, 1-from), "CLUSTER", "MYID")
				_, moveErr := proctest.Do(shards.LeaderAddr(t, from), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", id)
				return errors.Join(err, moveErr)
			})
			proctest.Eventually(t, func() error {
				m.write(key, "SET @step %d", m.step)
				_, err := proctest.Do(shards.LeaderAddr(t, 1-from), "EXISTS", key)
				return err
			})
		}
		kill := func() {
			shards.KillShard(t, shards.LeaderAddr(t, m.rng.IntN(2)))
			shards.AwaitWhole(t)
		}
		m.sharded, m.faults = true, []func(){kill, move, move}
		m.start()
		if err := m.run(180, 30); err != nil {
			t.Fatal(err)
		}
	})
}

// The model must notice if the keyspace fails to announce one kind of change.
func TestLiveModelFindsMissedInvalidation(t *testing.T) {
	testtier.Slow(t)
	for name, missed := range map[string]func(d engine.Dependency) bool{
		"keys":   func(d engine.Dependency) bool { return d > engine.OnExpiry && d%2 == 0 },
		"views":  func(d engine.Dependency) bool { return d < engine.OnEverything },
		"deploy": func(d engine.Dependency) bool { return d == engine.OnEverything },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t, func(o *Options) { o.Addr, o.Config["live-min-interval"] = "127.0.0.1:0", "1" })
			m := newLiveModel(t, 1, []string{s.Addr()})
			m.start()
			if err := m.converge(); err != nil {
				t.Fatal(err)
			}
			s.Do(func() {
				s.ks.OnChange = func(d engine.Dependency) {
					if !missed(d) {
						s.live.Changed(d)
					}
				}
			})
			m.timeout = 500 * time.Millisecond
			err := m.run(300, 0)
			if err == nil {
				t.Fatal("every subscriber had the current value")
			}
			t.Log(err)
		})
	}
}
