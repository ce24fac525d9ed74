package generated

import (
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
)

// The server accepts the keys that each client builds from the caller's name.
func TestCallerTemplate(t *testing.T) {
	t.Parallel()
	const library = `#!lua name=shop
-- @name item
-- @key item=item:{<tenant>}:<name> (string)
-- @arg tenant (caller)
-- @arg name (string)
-- @reply key (string)
redis.register_function{function_name = 'item', flags = {'check-keys'}, callback = function(keys) return keys[1] end}`
	functions, _, err := scripts.Describe(library)
	server := evaldtest.Start(t)
	if err == nil {
		_, err = server.Do("FUNCTION", "LOAD", library)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect := func(t *testing.T, program string, args ...string) {
		if got, want := command(t, ".", nil, program, args...), "item:{default}:a%3Ab\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	t.Run("go", func(t *testing.T) {
		expect(t, "go", "run", writeProgram(t, functions, "go", "main.go", func(client string) string {
			return strings.Replace(client, "\npackage functions", "\npackage main", 1) + `
func main() {
	shop := NewShop(redis.NewClient(&redis.Options{Addr: "` + server.Addr() + `"}))
	got, _ := shop.Item(context.Background(), ItemArgs{Tenant: "default", Name: "a:b"})
	fmt.Println(got)
}`
		}))
	})
	t.Run("python", func(t *testing.T) {
		expect(t, pythons(t, "redis")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
			return client + `
import redis
print(Shop(redis.Redis.from_url("redis://` + server.Addr() + `")).item(tenant="default", name="a:b"))`
		}))
	})
	t.Run("ts", func(t *testing.T) {
		expect(t, "node", transpile(t, writeProgram(t, functions, "ts", "main.mts", func(client string) string {
			return client + `
const { Redis } = (await import('` + buildTS(t) + `/node_modules/ioredis/built/index.js')).default;
const conn = new Redis('` + server.Addr() + `');
console.log(await new Shop(over(conn)).item({ tenant: 'default', name: 'a:b' }));
conn.disconnect();`
		})))
	})
}
