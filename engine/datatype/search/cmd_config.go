package search

// FT.CONFIG. Its values are rows of the catalog, so they are durable and apply to all nodes of a cluster. A setting without a row has
// the value of its parameter.

import (
	"math"
	"strconv"

	"github.com/evald/evald/engine/datatype/searchsetting"
	"github.com/evald/evald/engine/glob"
)

const maxSearchResults, maxAggregateResults = "MAXSEARCHRESULTS", "MAXAGGREGATERESULTS"

func settingNamed(name string) searchsetting.Setting {
	for _, s := range searchsetting.All() {
		if s.Name == name {
			return s
		}
	}
	fail("ERR unknown or unsupported setting %.64q: %s", name, alternativeTo(name))
	return searchsetting.Setting{}
}

func alternativeTo(setting string) string {
	switch setting {
	case "MAXEXPANSIONS", "MAXPREFIXEXPANSIONS":
		return "prefixes expand without a limit, so use MINPREFIX or TIMEOUT to bound the work"
	case "MAXDOCTABLESIZE":
		return "an index grows as needed, up to maxmemory"
	case "MINSTEMLEN":
		return "use NOSTEM on a field, or VERBATIM in a query"
	case "DEFAULT_SCORER":
		return "use SCORER in a query"
	}
	return "FT.CONFIG GET * lists the settings. Threads and garbage collection need none"
}

func (cat *Catalog) setting(name string) int {
	if row := cat.row(settingRow + name); row != nil {
		if n, err := strconv.Atoi(row.value); err == nil {
			return n
		}
	}
	if cat.Parameter != nil {
		return cat.Parameter(settingNamed(name).Parameter)
	}
	return settingNamed(name).Default
}

// Override returns the value that FT.CONFIG SET has stored in place of a parameter's, or "".
func (cat *Catalog) Override(parameter string) string {
	for _, s := range searchsetting.All() {
		if s.Parameter == parameter && cat.row(settingRow+s.Name) != nil {
			return cat.row(settingRow + s.Name).value
		}
	}
	return ""
}

// UpdateOverride replaces that value, if there is one, as part of the running unit. It can raise engine.Conflict.
func (cat *Catalog) UpdateOverride(parameter, value string) {
	for _, s := range searchsetting.All() {
		if s.Parameter == parameter && cat.row(settingRow+s.Name) != nil {
			cat.change(settingRow+s.Name, &catalogRow{value: value})
		}
	}
}

// resultLimit returns the most results that a setting allows.
func (c *call) resultLimit(setting string) int {
	if most := c.cat.setting(setting); most >= 0 {
		return most
	}
	return math.MaxInt
}

// page reads the arguments of LIMIT.
func (c *call) page(setting string) (offset, n int) {
	offset, n = c.count("LIMIT"), c.count("LIMIT")
	if most := c.resultLimit(setting); n > most {
		fail("LIMIT exceeds maximum of %d", most)
	} else if offset > most {
		fail("OFFSET exceeds maximum of %d", most)
	}
	return offset, n
}

func (c *call) configSet() {
	c.next("SET")
	if c.accept("ON_TIMEOUT") {
		if !c.accept("FAIL") {
			fail("ERR ON_TIMEOUT is always FAIL, because a query never returns partial results: raise TIMEOUT, or set it to 0")
		}
		return
	}
	s := settingNamed(c.keyword("SET"))
	n := c.integer(s.Name, s.Min, s.Max)
	c.store(settingRow, s.Name, strconv.Itoa(n))
}

func (c *call) configGet() {
	var byName pairs
	var list []value
	add := func(name, text string) {
		if glob.MatchFold(c.x.Args[2], []byte(name)) {
			byName, list = append(byName, name, text), append(list, []value{name, text})
		}
	}
	for _, s := range searchsetting.All() {
		if n := c.cat.setting(s.Name); n >= 0 {
			add(s.Name, strconv.Itoa(n))
		} else {
			add(s.Name, "unlimited")
		}
	}
	add("ON_TIMEOUT", "fail")
	c.reply(c.byProtocol(list, byName))
}
