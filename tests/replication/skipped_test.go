package replication

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// evald has no place for what a C module saves outside keys, so every reader of an RDB file must say that it is left out.
func TestSkippedModuleDataIsNamed(t *testing.T) {
	t.Parallel()
	const warning = "module of type gt_index0 saves outside keys"
	// The file has auxiliary data of that type with one integer, and no checksum.
	file := "REDIS0011\xf7\x81\x82\xdf\xe2\x9d\xd7\xb1\xd0\x18\x02\x01\x02\x07\x00\xff" + strings.Repeat("\x00", 8)
	dir := t.TempDir()
	check(t, os.WriteFile(dir+"/dump.rdb", []byte(file), 0o600))
	check(t, os.WriteFile(dir+"/log.aof", []byte(file+"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"), 0o600))

	own := proctest.StartNode(t, evald(t))
	for _, name := range []string{"/dump.rdb", "/log.aof"} {
		proctest.Tool(t, evald(t), warning, "import", "--addr", own.Addr, dir+name)
	}

	var answer atomic.Value
	answer.Store(fmt.Sprintf("+FULLRESYNC %040d 100\r\n$%d\r\n%s", 1, len(file), file))
	replica := connect(t, own.Addr)
	replica.Do("FLUSHALL")
	replica.replicaOf(fakePrimary(t, &answer))
	replica.awaitInfo("link_skipped_types", "gt_index0")
	own.AwaitLog(t, warning)

	proctest.StartNode(t, evald(t), "--dir", dir).AwaitLog(t, warning)
}

func TestSkippedDataOfARunningSourceIsNamed(t *testing.T) {
	const bySnapshot, byScan = "module of type trailtype saves outside keys", `if the module "trails" saves data outside keys`
	for name, when := range map[string]string{"before the keys": "1", "after the keys": "2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, own := startOriginal(t, redistest.Redis88, when), startEvald(t, "--in-memory")
			old.Do("SET k v")
			file := t.TempDir() + "/dump.rdb"
			copying := []string{"import", "--replace", "--from", old.Addr, "--to", own.Addr}
			export := []string{"export", "--replace", "--addr", old.Addr, "--rdb", file}
			for _, tt := range []struct {
				args    []string
				warning string
			}{
				{copying, bySnapshot},
				{append(copying, "--single-pass"), bySnapshot},
				{append(copying, "--scan"), byScan},
				{append(export, "--scan"), byScan},
				{export, bySnapshot},
				{[]string{"import", "--replace", "--to", own.Addr, file}, bySnapshot},
			} {
				if out := proctest.Tool(t, evald(t), tt.warning, tt.args...); strings.Count(out, "outside keys") != 1 {
					t.Errorf("evald %q printed this, want one warning:\n%s", tt.args, out)
				}
			}
			own.Do("CONFIG SET min-replicas-to-write 1") // the warning precedes the first write
			proctest.Tool(t, evald(t), "!(?s)"+bySnapshot+".*NOREPLICAS", copying...)
		})
	}
}
