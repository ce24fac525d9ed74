package client

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"
)

// kinds returns one new object of every kind that calls functions.
func kinds(c *Client) []any {
	o := LockOptions{TTL: time.Minute}
	return []any{c, NewNamedLimiter(c, Unnamed), NewQueue(c, name()), NewStock(c, name()), NewLatch(c, name()),
		NewBarrier(c, name(), 1, time.Minute), newBoard(c), NewSessions(c, SessionOptions{Name: "test"}),
		NewCache[string](c, CacheOptions{Name: "test", Group: name(), Sample: 1, Timeout: time.Minute}),
		NewBalance(c, name(), BalanceOptions{}), NewNamedLimiter(c, "test").Budget(name(), TokenBucket{1, 1, time.Minute}),
		NewWriteBehind(c, name(), 0), NewHotItems(c, name(), 10, time.Minute), NewBloom(c, name(), BloomOptions{Capacity: 10, TTL: time.Minute}),
		NewMutex(c, name(), o), NewMultiMutex(c, name(), []string{name(), name()}, o), NewRWMutex(c, name(), o), NewFairMutex(c, name(), o),
		NewReentrantMutex(c, name(), o), NewSemaphore(c, name(), 1, o), NewElection(c, name(), "here", o)}
}

func newBoard(c *Client) *Board { return NewBoard(c, "methods", name(), BoardOptions{}) }

// sample returns an argument of a type: a new name, 1, a minute, and structs of these.
func sample(t reflect.Type, c *Client) reflect.Value {
	v := reflect.New(t).Elem()
	switch t {
	case reflect.TypeFor[context.Context]():
		return reflect.ValueOf(context.Background())
	case reflect.TypeFor[time.Duration]():
		return reflect.ValueOf(time.Minute)
	case reflect.TypeFor[Limit]():
		return reflect.ValueOf(FixedWindow{Limit: 1, Window: time.Minute})
	case reflect.TypeFor[Update]():
		return reflect.ValueOf(Best)
	case reflect.TypeFor[Merge]():
		return reflect.ValueOf(Sum)
	case reflect.TypeFor[*Board]():
		return reflect.ValueOf(newBoard(c))
	case reflect.TypeFor[*Session]():
		s, _, _ := NewSessions(c, SessionOptions{Name: "test"}).Create(context.Background(), name(), nil)
		return reflect.ValueOf(s)
	}
	switch t.Kind() {
	case reflect.String:
		v.SetString(name())
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Slice:
		v = reflect.Append(v, sample(t.Elem(), c))
	case reflect.Pointer:
		v = reflect.New(t.Elem())
		v.Elem().Set(sample(t.Elem(), c))
	case reflect.Struct:
		for i := range t.NumField() {
			if t.Field(i).IsExported() {
				v.Field(i).Set(sample(t.Field(i).Type, c))
			}
		}
	case reflect.Func:
		return reflect.MakeFunc(t, func([]reflect.Value) (out []reflect.Value) {
			for i := range t.NumOut() {
				out = append(out, reflect.Zero(t.Out(i)))
			}
			return out
		})
	}
	return v
}

// Every method works with plain arguments: its calls keep to the headers of their functions, as the hook
// contract demands, and it understands the replies. So a new typed call is tested as soon as it is written.
func TestEveryMethod(t *testing.T) {
	both(t, func(t *testing.T, c *Client) {
		for i, object := range kinds(c) {
			for m := range reflect.TypeOf(object).NumMethod() {
				method := reflect.TypeOf(object).Method(m)
				if method.Name == "Call" || method.Name == "Command" { // they take the name of any function or command
					continue
				}
				t.Run(reflect.TypeOf(object).Elem().Name()+"."+method.Name, func(t *testing.T) {
					c := dial(t, c.opts)
					f := reflect.ValueOf(kinds(c)[i]).Method(m)
					var args []reflect.Value
					for p := range f.Type().NumIn() {
						args = append(args, sample(f.Type().In(p), c))
					}
					call := f.Call
					if f.Type().IsVariadic() {
						call = f.CallSlice
					}
					for _, result := range call(args) {
						switch result := result.Interface().(type) {
						case *Lock:
							if result != nil {
								result.Release(t.Context())
							}
						case *Hold:
							if result != nil {
								result.Cancel(t.Context())
							}
						case *Worker:
							result.Stop(t.Context())
						case error:
							expected := func(err error) bool { return errors.Is(result, err) }
							if !slices.ContainsFunc([]error{ErrTaken, ErrLost, ErrNotFound, ErrConflict}, expected) {
								t.Error(result)
							}
						}
					}
				})
			}
		}
	})
}
