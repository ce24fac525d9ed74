package search

// FT.CONFIG. The settings are rows of the catalog, so they are durable and apply to all nodes of a cluster.

import (
	"math"
	"strconv"

	"github.com/evald/evald/engine/glob"
)

type setting struct {
	name                 string
	initial, least, most int
}

func settings() [6]setting {
	return [...]setting{{"DEFAULT_DIALECT", 1, 1, 4}, {"MINPREFIX", 1, 1, maxWord}, {"TIMEOUT", 10_000, 0, math.MaxInt32},
		{"CURSOR_MAX_IDLE", 300_000, 1, math.MaxInt32}, {"CURSOR_MAX_MEMORY", 256 << 20, 0, math.MaxInt},
		{"INDEX_CURSOR_LIMIT", 128, 0, 1 << 16}}
}

func settingNamed(name string) setting {
	for _, s := range settings() {
		if s.name == name {
			return s
		}
	}
	unsupported("setting", name)
	return setting{}
}

func (cat *Catalog) setting(name string) int {
	if row := cat.row(settingRow + name); row != nil {
		if n, err := strconv.Atoi(row.value); err == nil {
			return n
		}
	}
	return settingNamed(name).initial
}

func (c *call) configSet() {
	c.next("SET")
	s := settingNamed(c.keyword("SET"))
	c.store(settingRow, s.name, strconv.Itoa(c.integer(s.name, s.least, s.most)))
}

func (c *call) configGet() {
	var byName pairs
	var list []value
	for _, s := range settings() {
		if glob.MatchFold(c.x.Args[2], []byte(s.name)) {
			pair := []value{s.name, strconv.Itoa(c.cat.setting(s.name))}
			byName, list = append(byName, pair...), append(list, pair)
		}
	}
	c.reply(c.byProtocol(list, byName))
}
