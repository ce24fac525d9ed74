package compat

// Data directories that earlier commits wrote. testdata/stores/NAME.tar.gz is a directory after kill -9, with rows in
// Pebble and in the log. NAME.txt has what its writer read from it after a restart.

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

var fixtureFlag = flag.String("fixture", "", "with -record: the `name` of the fixture, store-N or raft-N")

// nodeAddr is the address of the node in the Raft fixtures. It is fixed because the Raft log contains it.
const nodeAddr = "127.0.0.1:11734"

type fixture string

// fixtures names one fixture for each format that the working tree can read, so a new format fails without one.
func fixtures(t *testing.T) (all []fixture) {
	for _, f := range []struct{ kind, file, constant string }{
		{"store", "engine/storeformat/storeformat.go", "Current"}, {"raft", "cluster/replica/entry.go", "entryVersion"},
	} {
		m := regexp.MustCompile(f.constant + ` += V?(\d+)`).FindStringSubmatch(readFile(t, filepath.Join(root, f.file)))
		if m == nil {
			t.Fatalf("%s does not define %s", f.file, f.constant)
		}
		newest, _ := strconv.Atoi(m[1])
		for i := range newest {
			all = append(all, fixture(fmt.Sprint(f.kind, "-", i+1)))
		}
	}
	// Each of these logs has the entry that raises the store format, whose version is that format.
	return append(all, "raft-8", "raft-9", "raft-10", "raft-11", "raft-12", "raft-13", "raft-14")
}

func (f fixture) file(suffix string) string { return "testdata/stores/" + string(f) + suffix }

func (f fixture) extract(t *testing.T) string {
	dir := t.TempDir()
	run(t, ".", "tar", "xzmf", f.file(".tar.gz"), "-C", dir)
	return dir
}

// open starts a server on a directory, at a time after the epoch.
func (f fixture) open(t *testing.T, bin, dir string, after time.Duration) (*proctest.Node, *proctest.Conn) {
	addr, args := proctest.FreeAddr(t), []string{"--dir", dir}
	t.Setenv("EVALD_CALL_ID_TTL", "86400") // a variable, because older releases would refuse the flag
	isNode := strings.HasPrefix(string(f), "raft")
	if isNode {
		addr, args = nodeAddr, append(args, "--cluster", nodeAddr, "--set", "sentinel-port=0")
		ln, err := net.Listen("tcp", addr) // never talk to another server on this port
		check(t, err)
		ln.Close()
	}
	p := proctest.StartNodeAt(t, bin, addr, append(args, "--set", "enable-debug-command=yes")...)
	if isNode {
		(&proctest.Cluster{Addrs: []string{addr}}).Leader(t)
	}
	c := proctest.Dial(t, addr)
	stopClock(c, after)
	return p, c
}

func TestStores(t *testing.T) {
	bin := proctest.Build(t)
	for _, f := range fixtures(t) {
		t.Run(string(f), func(t *testing.T) {
			want, dir := parseFacts(readFile(t, f.file(".txt"))), f.extract(t)
			for name, value := range promises(t, "stores", []string{"corrections"}) {
				if _, recorded := want[name]; recorded {
					want[name] = value
				}
			}
			run(t, ".", bin, "check", dir)
			p, c := f.open(t, bin, dir, time.Hour)
			c.Do("SELECT 9") // the recorded reads count the keys of database 0
			writeNewRows(c)
			c.Do("SELECT 0")
			c.Do("SET upgraded yes")
			p.Kill()
			_, c = f.open(t, bin, dir, 2*time.Hour)
			if c.Do("DEL upgraded").Text != "1" {
				t.Error("a write after the upgrade is lost")
			}
			compare(t, want, playWith(adopting(c), recordedScenarios(want)[0]))
			c.Do("SELECT 9")
			wantNewRows(c)
		})
	}
}

func TestCollectionsOfFormat9AreConverted(t *testing.T) {
	for _, f := range []fixture{"store-9", "raft-9"} {
		p, c := f.open(t, proctest.Build(t), f.extract(t), time.Hour)
		proctest.Await(t, "the conversion", func() bool { return strings.Contains(p.Log(), "Converted collections") })
		c.Want("skiplist", "OBJECT ENCODING big:zset")
		if size, _ := strconv.Atoi(c.Do("MEMORY USAGE big:zset").Text); size == 0 || size > 1000 {
			t.Errorf("%s: a sorted set of 140 numbers takes %d bytes", f, size)
		}
	}
}

// The compaction rules of 0.3.0 have no ids.
func TestRuleOfFormat7FollowsItsSeries(t *testing.T) {
	f := fixture("store-7")
	_, c := f.open(t, proctest.Build(t), f.extract(t), time.Hour)
	for _, line := range []string{"COPY ts a", "COPY ts:sum b", "RENAME ts source", "RENAME ts:sum sums", "TS.CREATE ts", "TS.CREATE ts:sum",
		"TS.CREATERULE ts ts:sum AGGREGATION max 10", "TS.ADD a 100 1", "TS.ADD source 70 9", "TS.ADD source 80 10"} {
		c.Do(line)
	}
	for key, want := range map[string]string{"sums": `[[60 "8"] [70 "9"] [80 "10"]]`, "b": "[]", "ts:sum": "[]"} {
		if got := text(c.Do("TS.RANGE " + key + " 60 + LATEST")); got != want {
			t.Errorf("%s has %s, want %s", key, got, want)
		}
	}
}

func TestRecordFixture(t *testing.T) {
	if *fixtureFlag == "" {
		t.Skip("run by make compat-fixture")
	}
	f, bin, dir := fixture(*fixtureFlag), buildCommit(t, *record).bin, t.TempDir()
	blocks := strings.Split(readFile(t, "testdata/stores/workload.txt"), "\n\n")
	for phase, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		p, c := f.open(t, bin, dir, time.Duration(phase)*time.Minute)
		if phase == 0 {
			c.Do(loadZones())
		}
		for _, line := range lines(blocks[phase]) {
			if line != "RESTART" {
				c.Do(line)
				continue
			}
			p.Signal(syscall.SIGTERM)
			<-p.Done
			p, c = f.open(t, bin, dir, 30*time.Second)
		}
		for _, kind := range boardKinds() {
			c.Do(kind.create()[0])
			for i, member := range [][]string{{"cy", "ann"}, {"di", "bob"}}[phase] {
				c.Do(kind.submit(member, 1+i*(1-phase), "set").current)
			}
		}
		p.Signal(signal)
		<-p.Done
	}
	writeFile(t, f.file(".tar.gz"), archive(t, dir))

	_, c := f.open(t, bin, dir, 2*time.Hour)
	reads := append(keyspaceReads(c), lines(blocks[2])...)
	for _, kind := range boardKinds() {
		reads = append(reads, kind.top("a").current)
	}
	writeFacts(t, f.file(".txt"), play(c, reads, unchanged))
}

// keyspaceReads returns the commands that read the value and the expiry of every key.
func keyspaceReads(c *proctest.Conn) []string {
	reads := []string{"DBSIZE"}
	for _, key := range c.Do("KEYS *").Elems {
		read := map[string]string{
			"string": "GET %s", "hash": "FCALL sorted_hash 1 %s", "list": "LRANGE %s 0 -1", "set": "SORT %s ALPHA",
			"zset": "ZRANGE %s 0 -1 WITHSCORES", "stream": "XRANGE %s - +", "ReJSON-RL": "JSON.GET %s",
			"MBbloom--": "BF.MEXISTS %s a b c z", "MBbloomCF": "CF.MEXISTS %s a b c z", "CMSk-TYPE": "CMS.QUERY %s a b z",
			"TopK-TYPE": "TOPK.LIST %s WITHCOUNT", "TDIS-TYPE": "TDIGEST.QUANTILE %s 0 0.5 1", "TSDB-TYPE": "TS.RANGE %s - + LATEST",
			"array": "ARSCAN %s 0 18446744073709551614 LIMIT 9", "vectorset": "VSIM %s VALUES 2 0 1 COUNT 3", "alarm": "ALARM.GET %s",
			"reroaring": "R.STAT %s", "roaring64": "R64.GETINTARRAY %s", "ranks": "RANKS.GET %s",
			"halfway": "HALFWAY.GET %s", // its upgrade is unfinished in the directory, and continues half an hour later
		}[c.Do("TYPE "+key.Text).Text]
		reads = append(reads, fmt.Sprintf(read, key.Text), "PEXPIRETIME "+key.Text)
	}
	slices.Sort(reads)
	return reads
}

// archive packs the files of a data directory, without their times and owners, and without the ballast.
func archive(t *testing.T, dir string) string {
	var packed bytes.Buffer
	compressed := gzip.NewWriter(&packed)
	w := tar.NewWriter(compressed)
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "ballast" {
			return err
		}
		data := readFile(t, filepath.Join(dir, name))
		check(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))}))
		_, err = w.Write([]byte(data))
		return err
	}))
	check(t, w.Close())
	check(t, compressed.Close())
	return packed.String()
}
