package generated

import (
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
)

// Each program prints what its client makes of the same replies.
func TestDeclaredErrorsAndUndeclaredValues(t *testing.T) {
	t.Parallel()
	functions, _, err := scripts.Describe(`-- @name fail
-- @arg text (string)
-- @reply n (count)
-- @error SOLD_OUT none left
-- @error VALUE hides an exception of Python
-- @error ERR anything

-- @name word
-- @reply state (open|paid)
-- @error OTHER of another function

-- @name outcome
-- @reply state (1=held|0=taken)
`)
	server := evaldtest.Start(t)
	if err == nil {
		_, err = server.Do("FUNCTION", "LOAD", `#!lua name=shop
redis.register_function('fail', function(_, args) return redis.error_reply(args[1]) end)
redis.register_function('word', function() return 'refunded' end)
redis.register_function('outcome', function() return 2 end)`)
	}
	if err != nil {
		t.Fatal(err)
	}
	const texts = `"SOLD_OUT today", "SOLD_OUT", "VALUE x", "SOLD_OUTSIDE x", "OTHER x"`
	// Whether it is SOLD_OUT, its declared code, and whether it is the driver's error.
	const want = "true SOLD_OUT true\ntrue SOLD_OUT true\nfalse VALUE true\nfalse  true\nfalse  true\n" +
		"refunded\nunexpected reply 2: the header does not declare it\n"
	expect := func(t *testing.T, program string, args ...string) {
		if got := command(t, ".", nil, program, args...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	t.Run("go", func(t *testing.T) {
		expect(t, "go", "run", writeProgram(t, functions, "go", "main.go", func(client string) string {
			return strings.Replace(client, "\npackage functions", "\npackage main", 1) + `
func main() {
	shop, ctx := NewShop(redis.NewClient(&redis.Options{Addr: "` + server.Addr() + `"})), context.Background()
	for _, text := range []string{` + texts + `} {
		_, err := shop.Fail(ctx, FailArgs{Text: text})
		var code FunctionError
		errors.As(err, &code)
		_, driver := errors.Unwrap(err).(redis.Error)
		fmt.Println(errors.Is(err, ErrSoldOut), code, driver)
	}
	word, _ := shop.Word(ctx)
	_, err := shop.Outcome(ctx)
	fmt.Printf("%s\n%v\n", word, err)
}`
		}))
	})
	t.Run("python", func(t *testing.T) {
		expect(t, pythons(t, "redis")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
			return client + `
import redis, redis.asyncio
url = "redis://` + server.Addr() + `"
shop = Shop(redis.Redis.from_url(url))
async def fail(text):
    async with redis.asyncio.Redis.from_url(url) as r:
        await AsyncShop(r).fail(text=text)
for i, text in enumerate([` + texts + `]):
    try:
        asyncio.run(fail(text)) if i == 1 else shop.fail(text=text)
    except redis.ResponseError as e:
        print(str(isinstance(e, SoldOutError)).lower(), e.code if isinstance(e, FunctionError) else "", "true")
print(shop.word())
try:
    shop.outcome()
except ValueError as e:
    print(e)`
		}))
	})
	t.Run("ts", func(t *testing.T) {
		expect(t, "node", transpile(t, writeProgram(t, functions, "ts", "main.mts", func(client string) string {
			return client + `
const { Redis, ReplyError } = (await import('` + buildTS(t) + `/node_modules/ioredis/built/index.js')).default;
const conn = new Redis('` + server.Addr() + `'), shop = new Shop(over(conn));
for (const text of [` + texts + `]) {
  const e = await shop.fail({ text }).catch((e) => e);
  console.log([e instanceof SoldOutError, e instanceof FunctionError ? e.code : '', e instanceof ReplyError].join(' '));
}
console.log(await shop.word());
await shop.outcome().catch((e) => console.log(e.message));
conn.disconnect();`
		})))
	})
}

func TestPythonDurations(t *testing.T) {
	functions, _, err := scripts.Describe("-- @name one\n-- @arg a (s)\n-- @arg [b=7] (ms)\n-- @arg [c] (us)\n-- @reply n (count)\n\n" +
		"-- @name many\n-- @arg waits... (ms)\n-- @reply n (count)\n\n" +
		"-- @name rows\n-- @arg rows[].name (string)\n-- @arg rows[].ttl (s)\n-- @reply n (count)\n")
	if err != nil {
		t.Fatal(err)
	}
	got := command(t, ".", nil, pythons(t, "ast")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
		return client + `
Shop._call = lambda self, name, keys, args, reads: print(b" ".join(args).decode()) or 1
shop, t = Shop(None), timedelta(seconds=1, microseconds=1)
shop.one(a=t, b=t, c=t)
shop.one(a=5, c=timedelta(days=100_000))
shop.many(waits=[t, 3, timedelta(seconds=2)])
shop.rows(rows=[("a", t), ("b", 9)])`
	}))
	if want := "2 1001 1000001\n5 7 8640000000000000\n1001 3 2000\na 2 b 9\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
