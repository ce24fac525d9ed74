package benchmarks

// Scripts with the shapes that job queues and rate limiters ship. Unlike the recipes they define helpers in every run, take many arguments,
// build tables and convert JSON.

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
)

const applicationDepth = 100

// An application is a script in testdata, and its calls.
type application struct {
	script  string
	payload int                  // about so many bytes
	calls   int                  // in a round
	args    func(i int) []string // from numkeys on
}

func allApplications() []application {
	list := []application{{script: "quota", calls: 60_000, args: quotaCall}}
	settings := strings.Fields("tries 5 backoff 1000 priority 0 timeout 60 keep 1000 group mail parent none trace off unique no lifo no")
	for _, size := range []int{250, 1000} {
		list = append(list, application{"reserve", size, 18_000, jobCalls(size, "2 waiting taken")},
			application{"tasks", size, 18_000, jobCalls(size, "4 waiting running leases total")},
			application{"classes", size, 3000, jobCalls(size, "1 events", settings...)})
	}
	return list
}

func applications(t *testing.T) {
	table := measure.NewTable("script | payload | persistence", measure.Names(t, releases...), measure.Lower("us").Paired())
	for _, c := range []measure.Config{{}, {Fsync: "everysec", Redis: []string{"--auto-aof-rewrite-percentage", "0"}}} {
		for _, a := range allApplications() {
			section(t, func(t *testing.T) { table.Row(a.compare(t, c.StartAll(t, releases...)), a.script, a.payload, c) }, a.script, a.payload, c)
		}
	}
}

// applicationsOnRaft compares the leaders of two groups.
func applicationsOnRaft(t *testing.T) {
	programs := slices.DeleteFunc(measure.Programs("previous"), func(p string) bool { return !measure.Find(t, p).Evald })
	var leaders []*measure.Server
	var names []string
	for _, program := range programs {
		leader := measure.Config{Fsync: "always"}.StartGroup(t, program)[0]
		leaders, names = append(leaders, leader), append(names, leader.Name)
	}
	table := measure.NewTable("script | payload", names, measure.Lower("us").Paired())
	for _, a := range allApplications() {
		if measure.Selected(a.script, a.payload) {
			table.Row(a.compare(t, leaders), a.script, a.payload)
		}
	}
}

func quotaCall(i int) []string {
	return []string{"1", fmt.Sprint("user:", i*7919%10_000), "1", "600000"}
}

// jobCalls adds a pipeline of jobs, takes them, finishes them, and begins again. A job is JSON with an escape in every seven bytes or so.
func jobCalls(size int, keys string, settings ...string) func(int) []string {
	return func(i int) []string {
		action, job := [...]string{"add", "take", "finish"}[i/applicationDepth%3], i/(3*applicationDepth)*applicationDepth+i%applicationDepth
		id, payload := fmt.Sprintf("%032x", uint64(job)*0x9E3779B97F4A7C15), ""
		if action == "add" {
			field := fmt.Sprintf(`type=\"Shop\\Order\";id=%d;via=\"db\";`, job)
			payload = fmt.Sprintf(`{"id":"%s","kind":"mail","attempts":0,"limit":3,"timeout":null,"urgent":false,"data":{"to":%d,"text":"%s"}}`,
				id, job, strings.Repeat(field, (size-130)/len(field)))
		}
		return append(append(strings.Fields(keys), action, payload, strconv.Itoa(1_700_000_000_000+job), id), settings...)
	}
}

func (a application) source(t *testing.T) string {
	text, err := os.ReadFile("testdata/" + a.script + ".lua")
	must(t, err)
	var methods strings.Builder
	for i := range 90 {
		fmt.Fprintf(&methods, "function %s.method%d(id) return Job.open(id), Line.prefix end ", [...]string{"Job", "Line", "api"}[i%3], i)
	}
	return strings.Replace(string(text), "--[[METHODS]]", methods.String(), 1)
}

// compare returns the CPU time per call of each server.
func (a application) compare(t *testing.T, servers []*measure.Server) []measure.Result {
	var sha string
	for _, s := range servers {
		sha = s.Do("SCRIPT LOAD", a.source(t)).Text
	}
	call := func(i int) []string { return append([]string{"EVALSHA", sha}, a.args(i)...) }
	load := newPipeline(1, applicationDepth, measure.Scaled(a.calls), call)
	return measure.Rotate(measure.Rounds(5), servers, func(s *measure.Server, _ int) []float64 {
		s.Do("FLUSHALL")
		return []float64{load.cost(s)}
	})
}
