package rollback

import (
	"strconv"
	"strings"
)

// document returns a command that changes a small or a large JSON document.
func (m *maker) document() []string {
	key, n := m.pick("j1", "j2"), strconv.Itoa(m.rng.IntN(30))
	list := "[" + strings.Repeat(`"`+strings.Repeat(n, 50)+`",`, m.rng.IntN(2)*70) + n + "]"
	whole := `{"n":1,"s":"","t":true,"l":` + list + "}"
	commands := [][]string{
		{"JSON.SET", key, "$", whole}, {"JSON.MSET", "j1", "$", whole, "j2", "$.n", n}, {"JSON.MERGE", key, "$", whole},
		{"JSON.SET", key, "$.l[" + n + "]", list}, {"JSON.NUMINCRBY", key, "$..*", n}, {"JSON.TOGGLE", key, "$.t"},
		{"JSON.STRAPPEND", key, "$.s", strconv.Quote(list)}, {"JSON.ARRINSERT", key, "$.l", "0", list},
		{"JSON.ARRTRIM", key, "$.l", n, "-2"}, {"JSON.DEL", key, "$.l[::2]"}, {"JSON.CLEAR", key, "$.*"},
	}
	return commands[m.rng.IntN(len(commands))]
}
