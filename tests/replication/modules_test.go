package replication

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// blobModule's load does not restore the bytes that save has seen, as a codec may.
const blobModule = `#!lua name=blob
local module = redis.register_module{}
local Blob = module.type{name = 'blob-type', version = VERSION, fields = {'n', 'label:string'}, upgrade = function(v) v.n = -1 end,
  rdb = {save = function(v, write) write('s', v:buffer(1)) end, load = function(v, read) v:buffer(1):set(read('s')) end}}
module.command{syntax = 'BLOB.EDIT key seed:integer', callback = function(key, seed)
  local function random(n)
    seed = (seed * 16807 + 11) % 2147483647
    return seed % n
  end
  local v = Blob.open(key) or Blob.create(key)
  if v:buffer(1):size() == 0 then v:buffer(1):resize(200000) end
  for _ = 0, random(6) do
    local kind, b = random(8), v:buffer(2)
    if kind == 0 then b:resize(random(300))
    elseif kind == 1 and b:size() > 0 then b:write(0, string.rep('x', random(b:size())))
    elseif kind == 2 then v:map(1):set('k' .. random(9), 'v' .. seed)
    elseif kind == 3 then v:map(1):delete('k' .. random(9))
    elseif kind == 4 then v:set_terms(random(2) == 0 and {} or {'t' .. random(3)})
    elseif kind == 5 then v.n, v.label = seed, 'l' .. seed
    elseif kind == 6 then v:buffer(1):probe(3, 1600000, 0, seed, 0, 977, true)
    else v:buffer(1):set_u32(random(199000), seed) end
  end
  return random(10) == 0 and error('undone') or 1
end}
module.command{syntax = 'BLOB.BOTH a:key b:key', callback = function(a, b)
  Blob.open(a).n, Blob.open(b).n = 1, 2
  module.replicate('BLOB.NAMED', a, b, 1.5)
  return 1
end}`

func loadBlob(n *node, version string) {
	n.Do("FUNCTION LOAD REPLACE", strings.Replace(blobModule, "VERSION", version, 1))
}

func TestModulePatches(t *testing.T) {
	primary := startEvald(t, "--set", "enable-debug-command=yes")
	replica := startEvald(t, "--set", "enable-debug-command=yes")
	edit := func(from, to int) {
		for i := from; i < to; i++ {
			primary.Try(fmt.Sprint("BLOB.EDIT k", i%2, " ", i*7919))
			if i%50 == 0 {
				primary.Try(fmt.Sprint("EXPIRE k0 ", 1000+i))
				primary.Do("BF.ADD filter " + strconv.Itoa(i))
			}
		}
	}
	same := func() {
		t.Helper()
		catchUp(primary, replica)
		for _, line := range []string{"DEBUG DIGEST", "PEXPIRETIME k0"} {
			if want, got := primary.Try(line), replica.Try(line); got != want || strings.Contains(got, "ERR") {
				t.Fatalf("%s: %s on the replica, %s on the primary", line, got, want)
			}
		}
	}
	offset := func() int {
		n, _ := strconv.Atoi(primary.Info("master_repl_offset"))
		return n
	}
	loadBlob(primary, "1")
	primary.Do("BF.RESERVE filter 0.01 100000")
	edit(0, 40)
	replica.replicaOf(primary.Addr)
	replica.awaitInfo("master_link_status", "up")
	same()
	before := offset()
	edit(40, 440)
	same()
	loadBlob(primary, "2")
	primary.awaitInfo("type_blob-type", "conversion=done,scanned=2,converted=2,failed=0")
	same()
	if sent := offset() - before; sent <= 0 || sent > 100_000 {
		t.Errorf("the changes took %d bytes", sent)
	}
	primary.Do("COPY k0 copy")
	same()

	// A replica that has not asked for patches gets the named commands.
	plain := dial(t, primary.Addr)
	defer plain.Close()
	io.WriteString(plain, "SYNC\r\n")
	primary.awaitInfo("slave1", "online")
	replica.Do("REPLICAOF NO ONE")
	primary.Do("BLOB.BOTH k0 k1")
	primary.Do("BLOB.BOTH@id k1 k0")
	primary.Do("BLOB.BOTH@id k1 k0")
	primary.Do("BF.ADD@other filter last")
	plain.SetReadDeadline(time.Now().Add(testwait.Timeout))
	stream := ""
	for buf := make([]byte, 1<<20); !strings.Contains(stream, "bf.add\r\n$6\r\nfilter\r\n$4\r\nlast"); {
		n, err := plain.Read(buf)
		check(t, err)
		stream += string(buf[:n])
	}
	if strings.Count(stream, "BLOB.NAMED\r\n$2\r\nk0\r\n$2\r\nk1\r\n$3\r\n1.5") != 1 || strings.Contains(stream, "RESTORE") ||
		strings.Count(stream, "BLOB.NAMED\r\n$2\r\nk1\r\n$2\r\nk0") != 1 {
		t.Errorf("the stream ends with %q", stream[max(0, len(stream)-300):])
	}
}

// redis-roaring refuses keywords in lower case, so its replica would miss such a write.
func TestRoaringKeywordsForAReplica(t *testing.T) {
	primary := startEvald(t)
	var offsets []string
	for i := range 10_000 {
		offsets = append(offsets, strconv.Itoa(4_000_000_000+70*i))
	}
	for _, prefix := range []string{"R.", "R64."} {
		primary.Do(prefix+"SETINTARRAY "+prefix, offsets...) // so large that it is not sent whole
	}
	plain := dial(t, primary.Addr)
	defer plain.Close()
	io.WriteString(plain, "SYNC\r\n")
	primary.awaitInfo("slave0", "online")
	cleared := offsets[:9000]
	for _, prefix := range []string{"R.", "R64."} {
		primary.Want("1", prefix+"CLEARBITS", prefix, offsets[9999], "Count")
		primary.Do(prefix + "BITOP or " + prefix + "copy " + prefix + " missing")
		primary.Want("9000", prefix+"CLEARBITS "+prefix, append(slices.Clone(cleared), "count")...)
	}
	primary.Do("SET the end")
	plain.SetReadDeadline(time.Now().Add(testwait.Timeout))
	stream := ""
	for buf := make([]byte, 1<<20); !strings.Contains(stream, "the\r\n$3\r\nend"); {
		n, err := plain.Read(buf)
		check(t, err)
		stream += string(buf[:n])
	}
	words := map[string]int{}
	for word := range strings.SplitSeq(stream, "\r\n") {
		words[word]++
	}
	for _, keyword := range []string{"Count", "count", "or"} {
		if words[keyword] > 0 {
			t.Errorf("the replica gets the keyword %q", keyword)
		}
	}
	if i := slices.IndexFunc(cleared, func(offset string) bool { return words[offset] != 2 }); i >= 0 {
		t.Errorf("the replica gets the offset %s %d times, want once for each width", cleared[i], words[cleared[i]])
	}
}
