package migrate

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cli/moduledump"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting"
)

// setPort is a module whose values are sets of strings. It loads each item through the expression ITEM.
const setPort = `#!lua name=port
redis.register_module{}.type{name = 'some-type', rdb = {version = 1, newest = 2,
  save = function(v, write) for _, item in ipairs((v:map(1):range())) do write('s', item) end end,
  load = function(v, read) for _ = 1, 2 do local item = read('s') v:map(1):set(ITEM, '') end end}}`

func setPayload(version int, items ...string) []byte {
	d := rdb.ModuleData{Name: "some-type", Version: version}
	for _, item := range items {
		d.Fields = append(d.Fields, rdb.ModuleField{Tag: rdb.StringField, String: []byte(item)})
	}
	return new(rdb.Writer).Module(d)
}

func TestResave(t *testing.T) {
	for _, tt := range []struct {
		item     string
		payload  []byte
		lossless bool
	}{
		{"item", setPayload(1, "b", "a"), true},
		{"item:lower()", setPayload(1, "a", "b"), true},
		{"item:lower()", setPayload(1, "a", "B"), false},
		{"item:lower()", setPayload(2, "a", "B"), true},
	} {
		source := []byte(strings.Replace(setPort, "ITEM", tt.item, 1))
		codecs, err := scripting.LibraryCodecs(new(rdb.Writer).Functions(slices.Values([][]byte{source})), nil)
		if err != nil {
			t.Fatal(err)
		}
		v, err := moduledump.Read(codecs["some-type"], "k", tt.payload, 0)
		if err != nil || !slices.Equal(v.Saved, setPayload(1, "a", "b")) || v.Lossless != tt.lossless {
			t.Errorf("%q through %s: %+v, %v; want lossless %v", tt.payload, tt.item, v, err, tt.lossless)
		}
	}
}

func TestPortThatSavesItsKey(t *testing.T) {
	source := strings.NewReplacer("for _, item in", "write('k') for _, item in", "for _ = 1, 2", "read('s') for _ = 1, 2",
		"ITEM", "item:lower()").
		Replace(setPort)
	codecs, err := scripting.LibraryCodecs(new(rdb.Writer).Functions(slices.Values([][]byte{[]byte(source)})), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		item     string
		accepted Risk
		passes   bool
	}{{"b", noRisk, true}, {"B", riskLibraries, false}, {"B", riskLossyPort, true}} {
		l := newLab()
		l.Accept = []Risk{tt.accepted}
		v := &verifier{Migration: &l.Migration, codecs: codecs, deployed: map[string]bool{"some-type": true}, lossy: map[string]string{}}
		if _, _, err := v.digest("name", dump{payload: setPayload(1, "name", tt.item, "a")}, 0, nil); err != nil {
			t.Fatal(err)
		}
		if err := v.checkPorts(); (err == nil) != tt.passes {
			t.Errorf("%+v: %v\n%s", tt, err, &l.output)
		}
	}
}

func (f *fake) becomeEvald() {
	maps.Copy(f.info, fields{"evald_version": "0.8.0", "link_state": "none", "feed_failover_state": "no-failover"})
}

func (f *fake) hasLibrary(name, code string) {
	f.replies["FUNCTION LIST"] = "*1\r\n" + array("library_name", name, "library_code", code)
}

// ported gives the source a value of version 2, and the target a port with these versions in INFO.
func ported(versions string) func(*lab) {
	return func(l *lab) {
		moduleKey("+OK")(l)
		l.from.replies["DUMP"] = bulk(string(setPayload(2)))
		l.to.becomeEvald()
		l.to.hasLibrary("port", setPort)
		l.to.info["type_some-type"] = "library=port," + versions
	}
}

// moduleCommands gives the source a module with two commands. specs is the target's COMMAND INFO for them.
func moduleCommands(specs string) func(*lab) {
	return func(l *lab) {
		l.from.replies["MODULE"], l.from.replies["COMMAND LIST"] = "*1\r\n"+array("name", "original"), array("setx", "getx")
		l.to.replies["COMMAND INFO getx setx"] = "*2\r\n" + specs
	}
}

// namesakes is moduleCommands for a target that has both: one may be deployed, and otherwise they belong to a bundled module.
func namesakes(deployed, bundled string) func(*lab) {
	return func(l *lab) {
		moduleCommands(array("getx") + array("setx"))(l)
		l.to.becomeEvald()
		l.to.replies["COMMAND DOCS"] = "*4\r\n" + bulk("getx") + array("module", bundled) + bulk("setx") + array("module", bundled)
		l.to.replies["FUNCTION LIST ALL"] = "*1\r\n*4\r\n" + bulk("bundled") + ":0\r\n" + bulk("commands") + array(deployed)
	}
}

func TestExpiryTimesOfACModule(t *testing.T) {
	payload, m := resp.BytesValue(new(rdb.Writer).String([]byte("v"))), &newLab().Migration
	for _, tt := range []struct {
		port     *Server
		from, to int
		differs  bool
		lateBy   time.Duration
	}{
		{nil, 5000, 5001, true, 0},
		{m.To, 6000, 5000, false, 0},
		{m.To, 6001, 5000, true, 0},
		{m.To, 5000, 9000, false, 4 * time.Second},
		{m.To, -1, 1, true, 0},
		{m.From, 9000, 5000, false, 4 * time.Second},
		{m.From, 5000, 9000, true, 0},
	} {
		side := func(at int) []resp.Value { return []resp.Value{resp.IntegerValue(at), payload, resp.NullValue()} }
		v := newVerifier(m)
		v.port = tt.port
		compare := func(from, to int) ([]string, error) {
			return v.differing([]string{"k"}, func([][]string) (_, _ []resp.Value, _ error) { return side(from), side(to), nil })
		}
		for _, to := range []int{70_000, 80_000} { // the key is being written
			if list, _ := compare(10_000, to); len(list) == 0 || v.lateBy != 0 {
				t.Errorf("%+v: times that change between the reads pass, late by %v", tt, v.lateBy)
			}
		}
		compare(tt.from, tt.to)
		list, err := compare(tt.from, tt.to)
		if err != nil || (len(list) > 0) != tt.differs || v.lateBy != tt.lateBy {
			t.Errorf("%+v: the differing keys are %q, late by %v, %v", tt, list, v.lateBy, err)
		}
	}
}

// timesPort is a module whose values have a name, a Unix time at which that expires, and a timer with the seconds that remain.
const timesPort = `#!lua name=port
redis.register_module{}.type{name = 'some-type', fields = {'name:string', 'at', 'left'}, rdb = {
  save = function(v, write) write('se', v.name, v.at) write('R', v.left) end,
  load = function(v, read) v.name, v.at, v.left = read('seR') end}}`

func TestTimesInsideValues(t *testing.T) {
	const now, hour = 1_000_000_000, 3_600_000
	codecs, value := timesCodecs(t), timesValue
	for _, tt := range []struct {
		name       string
		from, to   []byte
		same, late bool
	}{
		{"read at another moment", value("a", now+hour, 60), value("a", now+hour+500, 59), true, false},
		{"loaded later", value("a", now+hour, 60), value("a", now+hour, 90), true, true},
		{"later than the port's uptime", value("a", now+hour, 60), value("a", now+hour, 60_000), false, false},
		{"early", value("a", now+hour, 60_000), value("a", now+hour, 60), false, false},
		{"early expiry", value("a", now+2*hour, 60), value("a", now+hour, 60), false, false},
		{"no expiry", value("a", now+hour, 60), value("a", 0, 60), false, false},
		{"other items", value("a", now+hour, 60), value("b", now+hour, 60), false, false},
		{"other items that have expired", value("a", now-hour, 60), value("b", now-1, 60), true, false},
		{"missing key", value("a", now-hour, 60), nil, false, false},
		{"missing key that is due", value("a", now-hour, 0), nil, true, false},
	} {
		m := &newLab().Migration
		v := newVerifier(m)
		v.codecs, v.deployed["some-type"], v.port, v.portStarted = codecs, true, m.To, time.Now().Add(-time.Hour)
		same, err := v.equal("k", [2]dump{{tt.from, -1, now}, {tt.to, -1, now}}, 0)
		if err != nil || same != tt.same || (v.lateBy > 0) != tt.late || len(v.lossy) > 0 {
			t.Errorf("%s: equal is %v, late by %v, lossy %v, %v; want %v, late: %v", tt.name, same, v.lateBy, v.lossy, err,
				tt.same, tt.late)
		}
	}
}
