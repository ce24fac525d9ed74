package metrics

// This file generates docs/reference/metrics.md from what the collectors export when every feature is in use.

import (
	"context"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/docpage"
)

var write = flag.Bool("write", false, "regenerate docs/reference/metrics.md")

// In the texts of the page, a tilde stands for a backquote.
const referenceIntro = `# Metrics

These are evald's metrics on ~/metrics~. [Monitoring](../operate/monitoring.md) says how to scrape them, and which to watch.
The endpoint also has the ~go_*~ and ~process_*~ metrics of Prometheus's Go client.

Each node reports only itself. With ~--shards~, every metric has the additional label ~shard~. A histogram has the series ~_bucket~, ~_sum~
and ~_count~, so ~_count~ gives the number of calls.
`

// A topic is a section of the page. A metric belongs to the first topic that matches the start of its name, after evald_.
type topic struct{ title, names, note string }

func topics() []topic {
	return []topic{
		{"Server", `build_|uptime_|clock_|cpu_|loading|loop_|thread_|internal_|set_aside|traces_`,
			"The metrics of traces need ~trace-endpoint~."},
		{"Clients", `client_|clients_(connected|max|blocked|tracking|subscribed|wa|with|over)|connections_|net_|acl_|blocking_|watched_|` +
			`tracked_|pubsub_(channels|patterns|shard)|rest_|user_share`,
			"The metrics of REST requests need ~rest-port~. ~pool~ names a [shared limit](../operate/security.md#shared-limits)."},
		{"Commands", `commands?_|call_ids_|error|slow_|rollbacks_`,
			"A command appears after its first call. Only the 500 with the highest total time are shown."},
		{"Scripts and functions", `script|functions_|libraries_|lua_|user_script_|evicted_scripts`,
			"~script~ is a SHA1 or a function's name. ~script_name~ is the [name](../build/projects.md#script-names) that the versions of a\n" +
				"script share. ~cause~ says [why a call waited](../operate/monitoring.md#why-a-call-was-slow)."},
		{"Triggers and jobs", `trigger_`, "~trigger~ is the name of a [trigger, timer, cron job or consumer](../build/triggers.md)."},
		{"Live queries and modules", `live_|wake_|vector_`, ""},
		{"Keys and memory", `db_|keyspace_(hits|misses)|expire|evicted_|lazyfreed_|memory_|protected_|recognized_`,
			"An empty database has no series. ~share~ is a [component of the memory](../operate/memory.md#components)."},
		{"Store and saves", `store_|oldest_uncommitted|commit_waits|changes_since|last_save|save`,
			"The ~evald_store_*~ metrics need persistence. ~cause~ says [why commits stall](../operate/troubleshooting.md#stalled-commits)."},
		{"Archive", `archive_`, "Without ~archive-url~, there is only ~evald_archive_enabled~."},
		{"Raft", `cluster_|leader|replica|stale_|election_|peer_|keyspace_re|clients_(proxied|relayed)`,
			"Only a leader has the metrics with the label ~replica~, and only a follower has ~evald_stale_seconds~. A single server has\n" +
				"~evald_cluster_enabled~, and the metrics whose meaning mentions Redis."},
		{"Shards", `shard_|slot_|catalog_|cross_slot_|pubsub_dropped`, "A shard that does not answer has only ~evald_shard_up~."},
		{"Replication with Redis", `link_|feed_`,
			"~evald_link_*~ describe evald as a [replica](../operate/replication.md), and ~evald_feed_*~ as a primary."},
	}
}

// labelledInfo has a sample of each line of INFO that collectInfo reads.
const labelledInfo = `errorstat_ERR:count=1
script_user0:calls=1,usec=1,name=default
user_share0:pool=rest_memory,held=1,name=default
io_thread_0:clients=1,busy_usec=1
db0:keys=1,expires=1,avg_ttl=1
follower0:ip=127.0.0.1,port=1,up=1,offset=1,lag=1
unreachable_nodes:127.0.0.1:1
commit_waits_for:127.0.0.1:1 (slow)
alternate_secret_peers:127.0.0.1:1
store_commit_times:16=1,inf=0
`

// allMetrics returns what the collectors export for statistics that no single server has: those of every role and feature at once.
func allMetrics(t *testing.T) []*dto.MetricFamily {
	text := labelledInfo
	for _, f := range fields() {
		text += f.info + ":1\n"
	}
	figures := server.Figures{
		Info:     strings.ReplaceAll(text, "\n", "\r\n"),
		Commands: []server.CommandFigures{{Name: "get"}},
		Triggers: []*trigger.Status{{Name: "t"}},
		Memory:   []command.MemoryShare{{Name: "data", Limit: 1}},
	}
	figures.Scripts = slices.Grow(figures.Scripts, 1)[:1] // this package may not import the type of its elements
	figures.Scripts[0].Errors = map[string]uint64{"ERR": 1}
	node := prometheus.NewRegistry()
	node.MustRegister(newCollector(func(context.Context) (server.Figures, error) { return figures, nil }))
	node.MustRegister(new(Traces).counters()...)
	supervisor := &front{Site: &Site{o: Options{Shards: func() []Shard { return []Shard{{}} }}}} // its only shard is down
	all, err := prometheus.Gatherers{node, supervisor}.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestReferencePage(t *testing.T) {
	list := topics()
	rows := make([]string, len(list))
	for _, m := range allMetrics(t) {
		i := slices.IndexFunc(list, func(to topic) bool { return regexp.MustCompile(`^evald_(` + to.names + `)`).MatchString(m.GetName()) })
		if i < 0 {
			t.Fatalf("%s has no section: add it to topics", m.GetName())
		}
		rows[i] += fmt.Sprintf("| ~%s~ | %s | %s | %s |\n", m.GetName(), strings.ToLower(m.GetType().String()), labelCell(m), m.GetHelp())
	}
	page := referenceIntro
	for i, to := range list {
		page += "\n" + strings.TrimSpace("## "+to.title+"\n\n"+to.note)
		page += "\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n" + rows[i]
	}
	docpage.Check(t, "../../docs/reference/metrics.md", strings.ReplaceAll(page, "~", "`"), *write)
}

// labelCell lists the labels of a metric, with their values if those are declared.
func labelCell(m *dto.MetricFamily) string {
	var names, values []string
	for _, label := range m.Metric[0].Label {
		names = append(names, "~"+label.GetName()+"~")
	}
	for _, f := range fields() {
		if "evald_"+f.name == m.GetName() && f.label != "" {
			values = append(values, f.value)
		}
	}
	if values == nil {
		return strings.Join(names, ", ")
	}
	return names[0] + ": " + strings.Join(values, ", ")
}

// A metric that is exported only under some condition would be missing from the page if allMetrics did not meet that condition.
func TestReferenceHasEveryDeclaredMetric(t *testing.T) {
	all, declared := allMetrics(t), declaredMetrics(t)
	for _, d := range slices.Sorted(maps.Keys(declared)) {
		name, help, _ := strings.Cut(d, " ")
		if !slices.ContainsFunc(all, func(m *dto.MetricFamily) bool { return strings.HasSuffix(m.GetName(), name) && m.GetHelp() == help }) {
			t.Errorf("%s: the metric %s is not on the reference page: make allMetrics export it", declared[d], name)
		}
	}
	if len(declared) < len(all) {
		t.Errorf("found %d declarations for %d metrics: teach declaredMetrics the new form", len(declared), len(all))
	}
}

// The server may also register a collector that allMetrics does not know.
func TestReferenceHasEveryServedMetric(t *testing.T) {
	site, _ := newSite(t, func(o *Options) { o.Traces = new(Traces) })
	_, text := site.get(t.Context(), "/metrics")
	all, served := allMetrics(t), regexp.MustCompile(`(?m)^# TYPE (\w+)`).FindAllStringSubmatch(text, -1)
	if len(served) == 0 {
		t.Fatalf("/metrics has no metric: %s", text)
	}
	for _, m := range served {
		standard := strings.HasPrefix(m[1], "go_") || strings.HasPrefix(m[1], "process_")
		if !standard && !slices.ContainsFunc(all, func(f *dto.MetricFamily) bool { return f.GetName() == m[1] }) {
			t.Errorf("the metric %s is not on the reference page: make allMetrics export it", m[1])
		}
	}
}

// declaredMetrics returns the positions of the declarations in this package, by the name and help text with a space in between. A
// declaration is a call that begins with those two strings, or a struct with the fields Name and Help. The name may lack its prefix.
func declaredMetrics(t *testing.T) map[string]token.Position {
	files, _ := filepath.Glob("*.go")
	set, found, isName := token.NewFileSet(), map[string]token.Position{}, regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		tree, err := parser.ParseFile(set, file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(tree) {
			if name, help := nameAndHelp(node); isName.MatchString(name) && strings.Contains(help, " ") {
				found[name+" "+help] = set.Position(node.Pos())
			}
		}
	}
	return found
}

func nameAndHelp(node ast.Node) (name, help string) {
	switch n := node.(type) {
	case *ast.CallExpr:
		if len(n.Args) >= 2 {
			return stringValue(n.Args[0]), stringValue(n.Args[1])
		}
	case *ast.CompositeLit:
		values := map[string]string{}
		for _, element := range n.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				values[strings.ToLower(fmt.Sprint(pair.Key))] = stringValue(pair.Value)
			}
		}
		return values["name"], values["help"]
	}
	return "", ""
}

// stringValue returns the text of the string literals that an expression joins.
func stringValue(e ast.Expr) (text string) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ = strconv.Unquote(e.Value)
	case *ast.BinaryExpr:
		text = stringValue(e.X) + stringValue(e.Y)
	}
	return text
}
