package crash

import (
	"slices"
	"strconv"
	"strings"
)

// document makes an op on a JSON array of numbers, which may span several nodes. The model holds its text.
func (c *client) document(n string) *op {
	const key = "json"
	list := strings.FieldsFunc(c.model.strings[key], func(r rune) bool { return r < '0' || r > '9' })
	text := func(list []string) string { return "[" + strings.Join(list, ",") + "]" }
	gives := func(list []string, args ...string) *op {
		return &op{[][]string{args}, func(m *model) { m.strings[key] = text(list) }}
	}
	many := slices.Repeat([]string{n}, 1+c.rng.IntN(2000))
	if len(list) == 0 || c.rng.IntN(10) == 0 {
		return gives(many, "JSON.SET", key, "$", text(many))
	}
	i := c.rng.IntN(len(list))
	at := strconv.Itoa(i)
	switch c.rng.IntN(4) {
	case 0:
		return gives(slices.Insert(list, i, many...), append([]string{"JSON.ARRINSERT", key, "$", at}, many...)...)
	case 1:
		return gives(list[i:], "JSON.ARRTRIM", key, "$", at, "-1")
	case 2:
		return gives(slices.Delete(list, i, i+1), "JSON.ARRPOP", key, "$", at)
	}
	list[0], list[i] = n, n
	return gives(list, "EVAL", "redis.json.set(KEYS[1], ARGV[1], tonumber(ARGV[2]))", "1", key, "$[0,"+at+"]", n)
}
