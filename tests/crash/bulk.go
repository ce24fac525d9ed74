package crash

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
)

// bulk makes an op that adds or removes hundreds of elements of a list, a stream or a sorted set.
func (c *client) bulk(n string) *op {
	one := func(apply func(m *model), args ...string) *op { return &op{[][]string{args}, apply} }
	count, text := 1+c.rng.IntN(400), n+strings.Repeat("x", 40)
	repeat := func(key, call string, apply func(m *model, i int)) *op {
		return one(func(m *model) {
			for i := 1; i <= count; i++ {
				apply(m, i)
			}
		}, "EVAL", "for i = 1, ARGV[1] do redis.call("+call+") end", "1", key, strconv.Itoa(count), n, text)
	}
	keepLast := func(key string) func(*model) {
		return func(m *model) {
			if list := m.lists[key]; len(list) > count {
				m.lists[key] = list[len(list)-count:]
			}
		}
	}
	switch c.rng.IntN(6) {
	case 0:
		return repeat("bulk:l", "'RPUSH', KEYS[1], ARGV[3] .. i", func(m *model, i int) {
			m.lists["bulk:l"] = append(m.lists["bulk:l"], fmt.Sprint(text, i))
		})
	case 1:
		return one(keepLast("bulk:l"), "LTRIM", "bulk:l", strconv.Itoa(-count), "-1")
	case 2:
		return repeat("bulk:x", "'XADD', KEYS[1], ARGV[2] .. '-' .. i, 'f', i", func(m *model, i int) {
			m.lists["bulk:x"] = append(m.lists["bulk:x"], fmt.Sprintf("%s-%d f %d", n, i, i))
		})
	case 3:
		return one(keepLast("bulk:x"), "XTRIM", "bulk:x", "MAXLEN", strconv.Itoa(count))
	case 4:
		return repeat("bulk:z", "'ZADD', KEYS[1], i, i", func(m *model, i int) { m.zadd("bulk:z", strconv.Itoa(i), strconv.Itoa(i)) })
	}
	return one(func(m *model) {
		maps.DeleteFunc(m.zsets["bulk:z"], func(_, score string) bool { i, _ := strconv.Atoi(score); return i > count })
	}, "ZREMRANGEBYSCORE", "bulk:z", "("+strconv.Itoa(count), "+inf")
}
