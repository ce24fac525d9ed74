package scale

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
)

// fill makes those of the large values that a command names, each with ARGV[1] elements or 100 times as many bytes.
const fill = `
local n, call = tonumber(ARGV[1]), redis.call
local function bitmap(prefix, key)
  return function(i)
    local integers = {70000 * (i + 1)}
    for k = 1, i <= 50 and 100 or 0 do integers[k + 1] = 2 * k + 200 * i end
    call(prefix .. 'APPENDINTARRAY', key, unpack(integers))
    if i <= 9 then call(prefix .. 'SETBIT', key, 70000 + i, 1) end
  end
end
local add = {
  rb = bitmap('R.', 'rb'), rb64 = bitmap('R64.', 'rb64'),
  s = function(i) if i == n then call('SET', 's', string.rep('x', 100 * n)) end end,
  h = function(i) call('HSET', 'h', i, i) call('HEXPIRE', 'h', 9999, 'FIELDS', 1, i) end,
  l = function(i) call('RPUSH', 'l', i) end,
  set = function(i) call('SADD', 'set', i) end,
  z = function(i) call('ZADD', 'z', i, i) end,
  hll = function(i) call('PFADD', 'hll', i) call('PFDEBUG', 'TODENSE', 'hll') end,
  j = function(i)
    if i == 1 then call('JSON.SET', 'j', '$', '{"a":[],"o":{},"s":"","n":2,"b":true}') end
    local text = '"' .. string.rep('x', 100) .. i .. '"'
    call('JSON.ARRAPPEND', 'j', '$.a', text)
    call('JSON.STRAPPEND', 'j', '$.s', text)
    for k = 1, 3 do call('JSON.SET', 'j', '$.o.k' .. k .. i, text) end
  end,
  bf = function(i) call('BF.INSERT', 'bf', 'CAPACITY', 100 * n, 'ITEMS', i) end,
  cf = function(i) call('CF.INSERT', 'cf', 'CAPACITY', 100 * n, 'ITEMS', i) end,
  cms = function(i) redis.pcall('CMS.INITBYDIM', 'cms', 10 * n, 3) call('CMS.INCRBY', 'cms', i, 1) end,
  top = function(i) redis.pcall('TOPK.RESERVE', 'top', 9, 10 * n, 3, 1) call('TOPK.ADD', 'top', i) end,
  td = function(i) redis.pcall('TDIGEST.CREATE', 'td', 'COMPRESSION', n) call('TDIGEST.ADD', 'td', i, i, i) end,
  ts = function(i) for k = 1, 3 do call('TS.ADD', 'ts', 10 * i + k, i / k, 'CHUNK_SIZE', 128) end end,
  ts2 = function(i) if i == 1 then call('TS.CREATE', 'ts2') end end,
  ar = function(i) call('ARINSERT', 'ar', i, i, i) end,
  sug = function(i) call('FT.SUGADD', 'sug', i, 1) end,
  vs = function(i) call('VADD', 'vs', 'VALUES', 2, i, 1, i) end,
  x = function(i)
    call('XADD', 'x', i, 'f', i)
    if i == 2 then
      call('XGROUP', 'CREATE', 'x', 'g', 0)
      call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'x', '>')
    end
  end}
for j = 2, #ARGV do
  local key = ARGV[j]
  if add[key] and call('EXISTS', key) == 0 then
    for i = 1, n do add[key](i) end
    call('EXPIRE', key, 9999)
  end
end
call('SADD', 'few', 1)
call('PFADD', 'fewhll', 'new')`

// smallChanges has a small change of a large value for every write command that can make one.
const smallChanges = `APPEND s tail; SETRANGE s 4000 part; SETRANGE s 9000000 far; SETBIT s 7 1; SETBIT s 7 0
SETBIT new 100000000 1; BITFIELD s SET u8 0 1 INCRBY i64 32760 1; GETEX s EX 99; GETEX s PERSIST; GETDEL s; GETSET s v
SET s v; SETEX s 99 v; PSETEX s 99999 v; MSET s v; DEL s h l set z x; UNLINK s h l set z x; DELEX s IFNE v
EXPIRE s 99; PEXPIRE s 99999; EXPIREAT s 9999999999; PEXPIREAT s 9999999999999; PERSIST s; RENAME s new
RENAMENX s new; MOVE s 1; EXPIRE h 99; RENAME z new; MOVE l 1; SWAPDB 0 1 | s h; FLUSHDB | s h; FLUSHALL | s h
XADD x IDMP p i * f v; XCFGSET x IDMP-MAXSIZE 5; XIDMPRECORD x p i 1
PFADD hll new; PFCOUNT hll; PFMERGE hll fewhll
HSET h 1 v; HMSET h 1 v; HSETNX h new v; HDEL h 1; HINCRBY h 1 1; HINCRBYFLOAT h 1 1.5; HEXPIRE h 99 FIELDS 1 1
HPEXPIRE h 99999 FIELDS 1 1; HEXPIREAT h 9999999999 FIELDS 1 1; HPEXPIREAT h 9999999999999 FIELDS 1 1
HPERSIST h FIELDS 1 1; HGETDEL h FIELDS 1 1; HGETEX h EX 99 FIELDS 1 1; HSETEX h EX 99 FIELDS 1 1 v
LPUSH l v; RPUSH l v; LPUSHX l v; RPUSHX l v; LPOP l; RPOP l; BLPOP l 1; BRPOP l 1; LMPOP 1 l LEFT; BLMPOP 1 1 l LEFT
LMOVE l l LEFT RIGHT; BLMOVE l l LEFT RIGHT 1; RPOPLPUSH l l; BRPOPLPUSH l l 1; LINSERT l BEFORE 30 v; LSET l 30 v
LMOVEM l l LEFT RIGHT COUNT 2 BULK; BLMOVEM l l LEFT RIGHT 1; LREM l 1 30; LTRIM l 1 -2; SORT l LIMIT 0 1 STORE new
SADD set new; SREM set 1; SPOP set; SPOP set 2; SMOVE set few 2; SINTERSTORE new set few; SDIFFSTORE set few
ZADD z 0 new; ZINCRBY z 5 1; ZREM z 1; ZPOPMIN z; ZPOPMAX z; BZPOPMIN z 1; BZPOPMAX z 1; ZMPOP 1 z MIN
BZMPOP 1 1 z MIN; ZREMRANGEBYRANK z 0 1; ZREMRANGEBYSCORE z 1 2; ZREMRANGEBYLEX z - [1; ZRANGESTORE new z 0 1
ZINTERSTORE new 2 z few; ZDIFFSTORE z 1 few; GEOADD z 13 38 new; GEORADIUSBYMEMBER z 1 1 km COUNT 1 STORE new
GEORADIUS z -180 -85 99 km COUNT 1 STORE new; GEOSEARCHSTORE new z FROMMEMBER 1 BYRADIUS 1 km COUNT 1
JSON.SET j $.a[30] 1; JSON.MSET j $.n 1; JSON.MERGE j $.o {"k11":1}; JSON.DEL j $.o.k11; JSON.FORGET j $.a[0]
JSON.CLEAR j $.n; JSON.TOGGLE j $.b; JSON.NUMINCRBY j $.n 1; JSON.NUMMULTBY j $.n 2; JSON.NUMPOWBY j $.n 2
JSON.STRAPPEND j $.s "v"; JSON.ARRAPPEND j $.a 1; JSON.ARRINSERT j $.a 0 1; JSON.ARRPOP j $.a; JSON.ARRTRIM j $.a 1 -1
JSON.SET j $ 1; JSON.DEL j; EXPIRE j 99; RENAME j new
MSETEX 1 s v EX 99; XACKDEL x g IDS 1 1; XDELEX x IDS 1 5; XNACK x g FAIL IDS 1 1
BF.ADD bf new; BF.MADD bf new; BF.INSERT bf ITEMS new; BF.LOADCHUNK bf 9 part; BF.RESERVE new 0.1 999999
CF.ADD cf new; CF.ADDNX cf new; CF.INSERT cf ITEMS new; CF.INSERTNX cf ITEMS new; CF.DEL cf 1; CF.COMPACT cf
CF.LOADCHUNK cf 9 part; CF.RESERVE new 999999; CMS.INCRBY cms 1 1; CMS.MERGE cms 1 cms; CMS.INITBYDIM new 99999 2
CMS.INITBYPROB new 0.0001 0.1; TOPK.ADD top new; TOPK.INCRBY top 1 5; TOPK.RESERVE new 9999
TDIGEST.ADD td 1; TDIGEST.RESET td; TDIGEST.CREATE new
TS.ADD ts * 1; TS.ADD ts 25 1; TS.MADD ts * 1; TS.INCRBY ts 1; TS.DECRBY ts 1; TS.DEL ts 11 12; TS.CREATE new
TS.ALTER ts LABELS a b; TS.CREATERULE ts ts2 AGGREGATION avg 9
ARSET ar 9 v; ARMSET ar 99999 v; ARINSERT ar v; ARRING ar 9999 v; ARSEEK ar 1; ARDEL ar 1; ARDELRANGE ar 1 2
VADD vs VALUES 2 1 2 new; VREM vs 1; VSETATTR vs 1 {}; FT.SUGADD sug new 1; FT.SUGDEL sug 1
R.SETBIT rb 1 1; R.CLEARBITS rb 202; R.CLEAR rb; R.SETINTARRAY rb 1; R.APPENDINTARRAY rb 1 3 5; R.DELETEINTARRAY rb 202
R.SETBITARRAY rb 01; R.SETRANGE rb 1 9; R.OPTIMIZE rb
R64.SETBIT rb64 1 1; R64.CLEARBITS rb64 202; R64.CLEAR rb64; R64.SETINTARRAY rb64 1; R64.APPENDINTARRAY rb64 1 3 5
R64.DELETEINTARRAY rb64 202; R64.SETBITARRAY rb64 01; R64.SETRANGE rb64 1 9; R64.OPTIMIZE rb64
XADD x * f v; XDEL x 5; XTRIM x MINID 3; XSETID x 99999; XACK x g 1; XCLAIM x g d 0 1; XAUTOCLAIM x g d 0 0
XREADGROUP GROUP g c COUNT 1 STREAMS x >; XGROUP CREATE x new 0; XGROUP CREATECONSUMER x g d
XGROUP DELCONSUMER x g c; XGROUP DESTROY x g; XGROUP SETID x g 5`

// noSmallChange lists the other write commands.
var noSmallChange = map[string]string{
	"store a whole value": "bitop copy restore restore-asking sunionstore zunionstore setnx msetnx pfdebug tdigest.merge " +
		"r.bitop r.diff r.setfull r64.bitop r64.diff r64.setfull",
	"send a whole value": "migrate delifeq",
	"work on a number":   "incr incrby incrbyfloat decr decrby increx gcra cl.throttle",
	"store a definition": "ft.create ft._createifnx ft.alter ft._alterifnx ft.dropindex ft._dropindexifx ft.aliasadd " +
		"ft._aliasaddifnx ft.aliasupdate ft.aliasdel ft._aliasdelifx ft.config|set ft.dictadd ft.dictdel ft.synupdate ts.deleterule",
	"change no key": "function|delete function|flush function|load function|restore function|rollback script|explain",
}

// logged returns the bytes that a command adds to the WAL.
func (c conn) logged(args ...string) float64 {
	c.TB.Helper()
	before := c.Number("store_commit_bytes")
	c.Do("", args...)
	return c.Number("store_commit_bytes") - before
}

// compare measures at one and at ten times the size, and returns the first result. The larger value may be in chunks: a
// removal then also writes the rows of one or two buckets of its hash table.
func (c conn) compare(name string, size int, measure func(size int) float64) float64 {
	c.Do("FLUSHALL")
	small := measure(size)
	c.Do("FLUSHALL")
	if large := measure(10 * size); large > 8192 || large > 1.5*small+1500 {
		c.TB.Errorf("%s logs %v bytes, and %v at ten times the size", name, small, large)
	}
	return small
}

func TestBytesLogged(t *testing.T) {
	addr := proctest.StartNode(t, proctest.Build(t), "--appendfsync", "no").Addr
	// A listpack is one row, bounded by these parameters. Without them small test values stand for large ones.
	dial(t, addr).Do(`CONFIG SET hash-max-listpack-entries 0 set-max-listpack-entries 0
		set-max-intset-entries 0 zset-max-listpack-entries 0 list-max-listpack-size 1`)
	t.Run("commands", func(t *testing.T) { testCommands(dial(t, addr)) })
	t.Run("functions", func(t *testing.T) { testFunctions(dial(t, addr)) })
}

func testCommands(c conn) {
	var covered []string
	for _, names := range noSmallChange {
		covered = append(covered, strings.Fields(names)...)
	}
	for line := range strings.SplitSeq(strings.ReplaceAll(smallChanges, "\n", ";"), ";") {
		command, _, _ := strings.Cut(line, "|") // keys to fill may follow
		words := strings.Fields(strings.ToLower(line))
		covered = append(covered, words[0], words[0]+"|"+words[1])
		n := c.compare(line, 60, func(size int) float64 {
			c.Do("", append([]string{"EVAL", fill, "0", strconv.Itoa(size)}, strings.Fields(line)...)...)
			return c.logged(strings.Fields(command)...)
		})
		if n == 0 {
			c.TB.Errorf("%s changes nothing", line)
		}
	}
	for _, name := range c.Do("ACL CAT write").Elems {
		if !slices.Contains(covered, name.Text) {
			c.TB.Errorf("%s is missing from smallChanges", name.Text)
		}
	}
}

// testFunctions grows the keys of each function by repeating its benchmark with new arguments.
func testFunctions(c conn) {
	for _, library := range scripts.Libraries() {
		for _, f := range library.Functions {
			if len(f.Cases().Bench) == 0 && len(f.Cases().Refused)+len(f.Cases().Repeated) > 0 {
				c.TB.Errorf("%s has no benchmark", f.Name)
			}
			for _, bench := range f.Cases().Bench {
				c.compare(f.Name, 20, func(size int) float64 {
					c.grow(bench, size)
					if f.Name == "lb_rollover" { // refuses an existing archive
						c.Do("DEL @a @j")
					}
					return c.logged(numbered(bench.Call, size)...)
				})
			}
		}
	}
	c.compare("bloom_add on a large filter", 10_000_000, func(bits int) float64 {
		add := []string{"FCALL", "bloom_add", "2", "a", "b", strconv.Itoa(bits), "7", "600000"}
		c.Do("", append(add, "first")...)
		return c.logged(append(add, "second")...)
	})
}

// grow prepares the calls up to number size. It makes every other one, so that data grows even if a call consumes it.
func (c conn) grow(bench scripts.Case, size int) {
	commands := [][]string{{"MULTI"}}
	for i := 1; i <= size; i++ {
		calls := bench.Before
		if i%2 == 1 {
			calls = append(slices.Clone(calls), bench.Call)
		}
		for _, call := range calls {
			commands = append(commands, numbered(call, i))
		}
	}
	c.DoAll(append(commands, []string{"EXEC"})...) // errors inside EXEC are expected: some calls succeed only once for a key
}

// numbered returns a call with i in its arguments. Its keys are the same for every i.
func numbered(call scripts.Call, i int) []string {
	words := []string{call.Name}
	if !call.Command() {
		words = []string{"FCALL", call.Name, strconv.Itoa(len(call.Keys))}
	}
	words = append(words, call.Keys...)
	for _, arg := range call.Args {
		arg = strings.ReplaceAll(strings.Trim(arg, `"`), "~", "#")
		words = append(words, strings.ReplaceAll(arg, "#", strconv.Itoa(i)))
	}
	return words
}
