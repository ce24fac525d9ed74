//go:build ignore

// Contract makes every call of contracts.json by the generated client, without a server: it must send the words that the
// example has, and return the decoded reply. Usage: contract CONTRACTS [ADDRESS]. With an address, the calls go there.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/generated/functions" // only the compiler sees it there
)

type contract struct {
	Library, Name string
	Params        map[string]any
	Keys, Args    []string
	Reads         bool
	Reply         json.RawMessage
	Decoded       any
}

// server keeps what is sent, and gives a reply that is set before.
type server struct {
	sent  []any
	reply any
	live  bool
}

func (s *server) DialHook(next redis.DialHook) redis.DialHook { return next }
func (s *server) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
func (s *server) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		sent := slices.Clone(cmd.Args())
		if cmd.Name() == "fcall" {
			sent[1], _, _ = strings.Cut(sent[1].(string), "@")
		}
		defer func() { s.sent = sent }() // after the handshake of a new connection
		if s.live {
			return next(ctx, cmd)
		}
		cmd.(interface{ SetVal(any) }).SetVal(s.reply)
		if s.reply == nil {
			cmd.SetErr(redis.Nil)
		}
		return cmd.Err()
	}
}

func main() {
	text, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var list []contract
	if err := json.Unmarshal(text, &list); err != nil {
		log.Fatal(err)
	}
	options, s := &redis.Options{}, &server{live: len(os.Args) > 2}
	if s.live {
		options.Addr = os.Args[2]
	}
	rdb := redis.NewClient(options)
	rdb.AddHook(s)
	libraries := map[string]any{
		"lock": functions.NewLock(rdb), "ratelimit": functions.NewRatelimit(rdb), "leaderboard": functions.NewLeaderboard(rdb),
		"session": functions.NewSession(rdb), "cache": functions.NewCache(rdb), "util": functions.NewUtil(rdb),
	}
	for _, c := range list {
		if err := c.check(reflect.ValueOf(libraries[c.Library]), s); err != nil {
			log.Fatalf("%s: %v", c.Name, err)
		}
	}
	fmt.Println(len(list), "calls")
}

func (c contract) check(library reflect.Value, s *server) error {
	replies := json.NewDecoder(bytes.NewReader(c.Reply))
	replies.UseNumber()
	if err := replies.Decode(&s.reply); err != nil {
		return err
	}
	f, _, _ := scripts.LookupFunction(c.Name)
	var call reflect.Value
	for i := range library.NumMethod() {
		if plain(library.Type().Method(i).Name) == plain(c.Name) {
			call = library.Method(i)
		}
	}
	in := []reflect.Value{reflect.ValueOf(context.Background())}
	if call.Type().NumIn() == 2 {
		args := reflect.New(call.Type().In(1)).Elem()
		set(args, c.Params, units(f.Args), 0)
		in = append(in, args)
	}
	out := call.Call(in)
	if err, _ := out[1].Interface().(error); errors.Is(err, functions.ErrUnknownOutcome) && c.Decoded == "unknown outcome" {
		return nil
	} else if err != nil {
		return err
	}
	command := "FCALL"
	if c.Reads {
		command = "FCALL_RO"
	}
	want := append([]string{command, c.Name, strconv.Itoa(len(c.Keys))}, append(c.Keys, c.Args...)...)
	if !slices.EqualFunc(s.sent, want, func(a any, b string) bool { return same(fmt.Sprint(a), b) }) {
		return fmt.Errorf("sends %q, want %q", s.sent, want)
	}
	if got, want := get(out[0], units(f.Reply.Values), 0), renamed(c.Decoded); !reflect.DeepEqual(got, want) {
		return fmt.Errorf("returns %v, want %v", got, want)
	}
	return nil
}

// units returns those of the parameters that are times.
func units(params []scripts.Param) map[string]time.Duration {
	units := map[string]time.Duration{}
	for _, p := range params {
		units[plain(p.Name)] = map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond}[p.Unit]
	}
	return units
}

// same compares words: 1.0 and 1 are one number.
func same(a, b string) bool {
	x, err := strconv.ParseFloat(a, 64)
	y, _ := strconv.ParseFloat(b, 64)
	return a == b || err == nil && x == y
}

// plain makes names of headers and of Go alike.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// set gives a field of arguments the value that the contract has for it.
func set(v reflect.Value, to any, units map[string]time.Duration, unit time.Duration) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		set(v.Elem(), to, units, unit)
	case reflect.Slice:
		for _, x := range to.([]any) {
			item := reflect.New(v.Type().Elem()).Elem()
			set(item, x, units, unit)
			v.Set(reflect.Append(v, item))
		}
	case reflect.Struct:
		for name, x := range to.(map[string]any) {
			field := v.FieldByNameFunc(func(s string) bool { return plain(s) == plain(name) })
			set(field, x, units, units[plain(name)])
		}
	case reflect.Int64:
		n := int64(to.(float64))
		if v.Type() == reflect.TypeFor[time.Duration]() {
			n *= int64(unit)
		}
		v.SetInt(n)
	case reflect.Float64:
		f, err := strconv.ParseFloat(fmt.Sprint(to), 64) // it may be "inf"
		if err != nil {
			log.Fatal(err)
		}
		v.SetFloat(f)
	default:
		v.Set(reflect.ValueOf(to))
	}
}

// get returns a reply as the contract has it.
func get(v reflect.Value, units map[string]time.Duration, unit time.Duration) any {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return get(v.Elem(), units, unit)
	case reflect.Slice:
		list := []any{}
		for i := range v.Len() {
			list = append(list, get(v.Index(i), units, unit))
		}
		return list
	case reflect.Struct:
		object := map[string]any{}
		for i := range v.NumField() {
			name := plain(v.Type().Field(i).Name)
			object[name] = get(v.Field(i), units, units[name])
		}
		return object
	case reflect.Int64:
		n := v.Int()
		if v.Type() == reflect.TypeFor[time.Duration]() {
			n /= int64(unit)
		}
		return float64(n)
	}
	return v.Interface()
}

// renamed returns a value with plain names at every depth.
func renamed(v any) any {
	switch v := v.(type) {
	case []any:
		list := []any{}
		for _, x := range v {
			list = append(list, renamed(x))
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for name, x := range v {
			object[plain(name)] = renamed(x)
		}
		return object
	}
	return v
}
