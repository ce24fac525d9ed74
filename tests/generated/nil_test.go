package generated

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
)

// A nil is an error for a string, and false for a bool.
func TestUndeclaredNil(t *testing.T) {
	functions, _, err := scripts.Describe("-- @name getUser\n-- @reply user (string)\n\n-- @name has\n-- @reply ok (boolean)\n")
	if err != nil {
		t.Fatal(err)
	}
	const want = "the reply has a nil that the header does not declare\nfalse\n"
	expect := func(t *testing.T, program string, args ...string) {
		if got := command(t, ".", nil, program, args...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	server := evaldtest.Start(t)
	conn := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer conn.Close()
	if err := conn.FunctionLoad(t.Context(), "#!lua name=shop\nlocal function f() return false end\n"+
		"redis.register_function('getUser', f) redis.register_function('has', f)").Err(); err != nil {
		t.Fatal(err)
	}
	t.Run("go", func(t *testing.T) {
		expect(t, "go", "run", writeProgram(t, functions, "go", "main.go", func(client string) string {
			return strings.Replace(client, "\npackage functions", "\npackage main", 1) + `
func main() {
	shop := NewShop(redis.NewClient(&redis.Options{Addr: "` + server.Addr() + `"}))
	_, err := shop.GetUser(context.Background())
	fmt.Println(err)
	if ok, err := shop.Has(context.Background()); err == nil {
		fmt.Println(ok)
	}
}`
		}))
	})
	t.Run("python", func(t *testing.T) {
		expect(t, pythons(t, "redis")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
			return client + `
import redis
shop = Shop(redis.Redis.from_url("redis://` + server.Addr() + `"))
try:
    shop.getUser()
except ValueError as e:
    print(e)
print(str(shop.has()).lower())`
		}))
	})
	t.Run("ts", func(t *testing.T) {
		file := writeProgram(t, functions, "ts", "main.mts", func(client string) string {
			return client + `
const shop = new Shop(async () => null);
await shop.getUser().catch((e) => console.log(e.message));
console.log(String(await shop.has()));`
		})
		expect(t, "node", transpile(t, file))
	})
}

// A missing value must not become the key "None" or "undefined", nor a string a list of its characters.
func TestMistakenArguments(t *testing.T) {
	functions, _, err := scripts.Describe("-- @name drop\n-- @key names... (string)\n-- @reply n (count)\n\n" +
		"-- @name put\n-- @key name (hash)\n-- @arg rows[].field (string)\n-- @arg rows[].value (string)\n-- @reply n (count)\n")
	if err != nil {
		t.Fatal(err)
	}
	t.Run("python", func(t *testing.T) {
		got := command(t, ".", nil, pythons(t, "redis")[0], writeProgram(t, functions, "python", "main.py", func(client string) string {
			return client + `
Shop._call = lambda *_: 1
shop = Shop(None)
for call in [lambda: shop.put(name=None, rows=[]), lambda: shop.drop(names="ab"), lambda: shop.drop(names=b"ab"),
             lambda: shop.put(name="k", rows={"ab": "c"}), lambda: shop.drop(names=bytearray(b"ab")),
             lambda: shop.put(name="k", rows=[("a",), ("b",)]), lambda: shop.put(name="k", rows=[{"field": "a", "value": "b"}]),
             lambda: shop.drop(names=("ab",))]:
    try:
        print(call())
    except TypeError:
        print("refused")`
		}))
		if want := strings.Repeat("refused\n", 7) + "1\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
	t.Run("ts", func(t *testing.T) {
		got := command(t, ".", nil, "node", transpile(t, writeProgram(t, functions, "ts", "main.mts", func(client string) string {
			return client + `
const shop = new Shop(async () => 1);
for (const name of [undefined, null, '']) console.log(String(await shop.put({ name, rows: [] }).catch((e) => e.name)));`
		})))
		if want := "TypeError\nTypeError\n1\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// writeProgram writes a program around the generated client of the library shop, and returns its path.
func writeProgram(t *testing.T, functions []scripts.Pattern, language, file string, program func(client string) string) string {
	source, err := generate.Client(language, []generate.Library{{Name: "shop", Functions: functions}})
	file = filepath.Join(t.TempDir(), file)
	if err == nil {
		err = os.WriteFile(file, []byte(program(string(source))), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// transpile translates an .mts file without checking its types, and returns the path of the result.
func transpile(t *testing.T, file string) string {
	command(t, t.TempDir(), nil, "node", filepath.Join(buildTS(t), "node_modules/typescript/bin/tsc"),
		"--noCheck", "--target", "es2022", "--module", "nodenext", file)
	return strings.TrimSuffix(file, ".mts") + ".mjs"
}
