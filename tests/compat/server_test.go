package compat

// What a running server offers: commands, parameters, INFO fields, Lua names, HTTP routes and metrics.

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
)

func serverNames(t *testing.T, b build, promised facts) facts {
	c, f := start(t, b.bin, "--dir", t.TempDir()).Dial(), facts{}
	addCommands(f, promised, c.Do("COMMAND").Elems)
	config := c.Do("CONFIG GET *").Elems
	for i := 0; i < len(config); i += 2 {
		name, value := config[i].Text, config[i+1].Text
		if name == "dir" || name == "port" || name == "maxclients" { // these depend on the run or the machine
			value = ""
		}
		f["parameter "+name] = value
	}
	for _, line := range lines(c.Do("INFO").Text) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			f["info "+name] = ""
		}
	}
	for _, name := range c.Do(`EVAL "local l = {} for name in pairs(redis) do l[#l + 1] = name end return l" 0`).Elems {
		f["lua redis."+name.Text] = ""
	}
	return f
}

// addCommands adds each command with its arity. One that accepts more than was promised counts as unchanged.
func addCommands(f, promised facts, commands []reply.Value) {
	for _, command := range commands {
		name := "command " + command.Elems[0].Text
		arity, _ := strconv.Atoi(command.Elems[1].Text)
		if old, _ := strconv.Atoi(promised[name]); arity < 0 && -arity <= max(old, -old) && *record == "" {
			arity = old
		}
		f[name] = strconv.Itoa(arity)
		addCommands(f, promised, command.Elems[9].Elems)
	}
}

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE ((?:evald|redis)_\w+) (\w+)$`)
	metricLine  = regexp.MustCompile(`(?m)^((?:evald|redis)_\w+)\{(.*)\} `)
	metricLabel = regexp.MustCompile(`(\w+)="[^"]*"`)
)

func routesAndMetrics(t *testing.T, b build, _ facts) facts {
	f, port := facts{}, proctest.FreePort(t)
	single := start(t, b.bin, "--dir", t.TempDir(), "--set", "http-port="+port, "--set", "http-pprof=yes")
	addMetrics(t, f, single.Addr, port)
	for _, route := range []string{
		"GET /", "GET /metrics", "GET /healthz", "GET /readyz", "GET /debug/pprof/", "GET /debug/pprof/heap",
		"GET /debug/pprof/profile?seconds=1", "GET /debug/pprof/trace?seconds=0.01", "GET /console/",
		"GET /console/session", "GET /console/history", "GET /console/live", "POST /console/login",
		"POST /console/logout", "POST /console/run", "POST /console/check",
	} {
		status, _ := request(t, port, route)
		f["route "+route] = strconv.Itoa(status)
	}

	cluster := proctest.NewCluster(t, b.bin, 3)
	var ports []string
	for i := range cluster.Addrs {
		ports = append(ports, proctest.FreePort(t))
		cluster.Start(t, i, "--set", "http-port="+ports[i])
	}
	cluster.AwaitWhole(t)
	leader := cluster.Leader(t)
	addMetrics(t, f, cluster.Addrs[leader], ports[leader])
	return f
}

// addMetrics adds the type and the labels of each metric, after commands that make the optional series appear.
func addMetrics(t *testing.T, f facts, addr, port string) {
	c := proctest.Dial(t, addr)
	c.Do("SET a b EX 1000")
	c.Do("FCALL lock_acquire 1 lock me 100000")
	try(c, `EVAL "return redis.call('INCR', KEYS[1])" 1 a`)
	_, page := request(t, port, "GET /metrics")
	for _, m := range metricType.FindAllStringSubmatch(page, -1) {
		f["metric "+m[1]] = m[2]
	}
	for _, m := range metricLine.FindAllStringSubmatch(page, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			f["metric "+m[1]+"{"+label[1]+"}"] = ""
		}
	}
}

func request(t *testing.T, port, route string) (status int, body string) {
	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:"+port+path, strings.NewReader("{}"))
	check(t, err)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Origin", "http://"+r.Host)
	response, err := http.DefaultTransport.RoundTrip(r)
	check(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	check(t, err)
	return response.StatusCode, string(page)
}
