package generated

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
)

const keysLibrary = `#!lua name=shop
local function echo(keys, args)
  local call = table.concat(keys, ' ') .. ' | ' .. table.concat(args, ' ')
  return (string.gsub(call, '.', function(c) return string.format('%02x', c:byte()) end))
end

-- @name seat
-- @key hold=hold:{<show>}:<seat_no>:<kind> (string)
-- @key log (list)
-- @key show=show:{<show>} (channel)
-- @arg show (string)
-- @arg seat_no (integer)
-- @arg kind (film|play)
-- @reply call (string)
-- @flags no-writes
-- @deprecated Use """ */ nothing.
redis.register_function{function_name = 'seat', callback = echo, flags = {'no-writes'}}

-- @name total
-- @key total=total (string)
-- @reply call (string)
redis.register_function('total', echo)
`

// Each program prints the keys and arguments that reach the server, which must be those of BuildKeys.
func TestKeyTemplates(t *testing.T) {
	t.Parallel()
	functions, _, err := scripts.Describe(keysLibrary)
	server := evaldtest.Start(t)
	if err == nil {
		_, err = server.Do("FUNCTION", "LOAD", keysLibrary)
	}
	if err != nil {
		t.Fatal(err)
	}
	type call struct {
		Prefix, Show string
		Seat         int64
		Kind         string
	}
	calls := []call{{"app", "a", 0, "play"}, {"app:", "a", -7, "film"}, {"{é}", "a", 1<<53 - 1, "film"}, {"", "a", 1, "film|play"},
		{"", "a", 1, "film\n"}}
	for _, show := range []string{"", "a:b", "}{", "{}", "%", "%3A", "<seat_no>", "$& \\1", "größe 🎭", "a\x00\r\n", `"'*?[`} {
		calls = append(calls, call{"", show, 1, "film"})
	}
	want := ""
	for _, c := range calls {
		args := []string{c.Show, fmt.Sprint(c.Seat), c.Kind}
		if keys, err := functions[0].BuildKeys(c.Prefix, []string{"l:{x}"}, args); err != nil {
			want += "refused\n"
		} else {
			want += fmt.Sprintf("%x\n", strings.Join(keys, " ")+" | "+strings.Join(args, " "))
		}
	}
	want += fmt.Sprintf("%x\n%x\n", "app:total | ", "app:hold:{a%3A}:1:film app:l app:show:{a%3A} | a: 1 film") // a write, a watch
	list, _ := json.Marshal(calls)
	expect := func(t *testing.T, want, program string, args ...string) {
		if got := command(t, ".", nil, program, args...); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	t.Run("go", func(t *testing.T) {
		expect(t, want, "go", "run", writeProgram(t, functions, "go", "main.go", func(client string) string {
			return strings.Replace(client, "\npackage functions", "\npackage main", 1) + `
func main() {
	shop, ctx := NewShop(redis.NewClient(&redis.Options{Addr: "` + server.Addr() + `"})).WithPrefix("app"), context.Background()
	var calls []struct{ Prefix, Show, Kind string; Seat int64 }
	json.Unmarshal([]byte(` + fmt.Sprintf("%q", list) + `), &calls)
	for _, c := range calls {
		got, err := shop.WithPrefix(c.Prefix).Seat(ctx, SeatArgs{Log: "l:{x}", Show: c.Show, SeatNo: c.Seat, Kind: c.Kind})
		if err != nil && strings.Contains(err.Error(), "is part of a key") {
			got = "refused"
		}
		fmt.Println(got)
	}
	got, _ := shop.Total(ctx)
	fmt.Println(got)
	for got := range shop.WatchSeat(ctx, SeatArgs{Log: "l", Show: "a:", SeatNo: 1, Kind: "film"}) {
		fmt.Println(got)
		break
	}
}`
		}))
	})
	t.Run("python", func(t *testing.T) {
		expect(t, want+"refused\nrefused\n", pythons(t, "redis")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
			return client + `
import redis, redis.asyncio
url = "redis://` + server.Addr() + `"
conn = redis.Redis.from_url(url)
def seat(prefix, show, seat_no, kind):
    try:
        print(Shop(conn, prefix=prefix).seat(log="l:{x}", show=show, seat_no=seat_no, kind=kind))
    except ValueError:
        print("refused")
for c in ` + string(list) + `:
    seat(*c.values())
async def total():
    async with redis.asyncio.Redis.from_url(url) as r:
        print(await AsyncShop(AsyncEvaldSender(r, prefix="app"), prefix="app:").total())
asyncio.run(total())
for got in Shop(conn, prefix="app").watch_seat(log="l", show="a:", seat_no=1.0, kind="film"):
    print(got)
    break
seat("", "a", 1.5, "film")
seat("", "a", "07", "film")`
		}))
	})
	t.Run("ts", func(t *testing.T) {
		expect(t, want+"refused\nrefused\n", "node", transpile(t, writeProgram(t, functions, "ts", "main.mts", func(client string) string {
			return client + `
const { Redis } = (await import('` + buildTS(t) + `/node_modules/ioredis/built/index.js')).default;
const conn = new Redis('` + server.Addr() + `'), shop = new Shop(over(conn, { prefix: 'app' }));
const seat = (prefix, show, seatNo, kind) => new Shop(over(conn, { prefix })).seat({ log: 'l:{x}', show, seatNo, kind })
  .then(console.log, (e) => console.log(e instanceof TypeError ? 'refused' : e));
for (const c of ` + string(list) + `) await seat(...Object.values(c));
console.log(await shop.total());
for await (const got of shop.watchSeat({ log: 'l', show: 'a:', seatNo: 1, kind: 'film' })) {
  console.log(got);
  break;
}
await seat('', 'a', 2 ** 60, 'film');
await seat('', 'a', '07', 'film');
conn.disconnect();`
		})))
	})
}
