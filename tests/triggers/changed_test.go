package triggers

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// changedLibrary compares e:changed() with the texts of the members, which it keeps in a hash.
const changedLibrary = `load a
  redis.register_trigger{name = 't', prefix = 'doc', callback = function(e)
    local old, want = redis.call('HKEYS', 'texts'), {}
    local new = {}
    for _, name in ipairs(redis.call('JSON.OBJKEYS', e.key)) do
      new[name] = redis.call('JSON.GET', e.key, '$.' .. name)
      if redis.call('HGET', 'texts', name) ~= new[name] then want[#want + 1] = name end
      redis.call('HSET', 'texts', name, new[name])
    end
    for _, name in ipairs(old) do
      if not new[name] then want[#want + 1] = name redis.call('HDEL', 'texts', name) end
    end
    table.sort(want)
    redis.call('JSON.SET', e.key, '$.own', 1)
    redis.call('JSON.DEL', e.key, '$.own')
    local got = table.concat(e:changed(), ' ')
    if got ~= table.concat(want, ' ') then log(got, 'want', unpack(want)) end
  end}
`

// TestChangedMembersOfLargeDocuments uses few names and values, so that writes often cancel each other.
func TestChangedMembersOfLargeDocuments(t *testing.T) {
	edits := strings.Split(`JSON.SET doc $.M V|JSON.SET doc $.M.M V|JSON.SET doc $.M[N] V|JSON.SET doc $.M[N].M V|JSON.DEL doc $.M|`+
		`JSON.DEL doc $.M.M|JSON.DEL doc $.M[N]|JSON.ARRAPPEND doc $.M V|JSON.ARRINSERT doc $.M 0 V|JSON.ARRPOP doc $.M|`+
		`JSON.ARRPOP doc $.M 0|JSON.ARRTRIM doc $.M N 999|JSON.NUMINCRBY doc $..M N|JSON.STRAPPEND doc $.M "x"|JSON.CLEAR doc $.M.M|`+
		`JSON.MERGE doc $ {"M":{"M":null}}|JSON.MERGE doc $ {"M":V}|JSON.MERGE doc $.M {"M":V}|JSON.TOGGLE doc $..M|EXPIRE doc 100`, "|")
	long := `"` + strings.Repeat("s", 4000) + `"`
	values := []string{"0", "1", "true", long, "[1,1,1]", "[" + strings.Repeat(`{"a":1},`, 400) + "1]", `{"a":1,"b":1,"c":1}`,
		`{"a":` + long + `,"b":[1,1],"c":{"a":1}}`}
	eachSeed(t, func(t *testing.T, seed uint64) {
		l, rng := newLab(t, false), rand.New(rand.NewPCG(seed, 2))
		l.play(changedLibrary + `JSON.SET doc $ '{"large":` + long + `}'`)
		c := l.conn("")
		for step := range 600 {
			unit := []string{"MULTI"}
			for range 1 + rng.IntN(4) {
				edit := strings.NewReplacer(".M", ".\x00", `"M"`, "\"\x00\"", "[N]", fmt.Sprint("[", rng.IntN(2), "]"),
					" N", fmt.Sprint(" ", rng.IntN(2)), " V", " "+values[rng.IntN(len(values))], ":V", ":"+values[rng.IntN(len(values))])
				name, args, _ := strings.Cut(edits[rng.IntN(len(edits))], " ")
				unit = append(unit, name+" "+strings.Map(func(r rune) rune {
					if r == 0 {
						return 'a' + rune(rng.IntN(3))
					}
					return r
				}, edit.Replace(args)))
			}
			for _, line := range append(unit, "EXEC") {
				c.Send(strings.Fields(line)...)
			}
			must(t, c.Flush())
			for range len(unit) + 1 {
				if got := show(c.Receive()); strings.HasPrefix(got, "-EXECABORT") {
					t.Fatal(got)
				}
			}
			if got := show(c.Do("LPOP", "log")); got != "nil" {
				t.Fatalf("step %d: %s after %.60q", step, got, unit)
			}
		}
	})
}
