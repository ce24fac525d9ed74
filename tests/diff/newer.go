package diff

import (
	"strconv"
)

// newer returns one step with the commands and options that Redis 7.0 lacks.
func (g *generator) newer() [][]string {
	for {
		args := g.newerCall()
		if g.one(8) && !g.peer.Valkey { // its errors read differently
			args = g.spoil(args)
		}
		if fit(args) && fitPeer(g.peer, args) {
			return [][]string{args}
		}
	}
}

func (g *generator) newerCall() []string {
	words := func(w ...string) []string { return w }
	key, group, ids := g.pick("x1", "x1", "x2"), g.pick(groupNames[:]...), g.knownIDs()
	ids = append(words("IDS", strconv.Itoa(len(ids))), ids...)
	policy := words(g.pick("KEEPREF", "DELREF", "ACKED", "ACKED"))
	trim := words("MAXLEN", g.pick("=", "~"), g.positive())
	if g.one(2) {
		trim[0], trim[2] = "MINID", g.knownID()
	}
	expiry := g.maybe(2, g.pick("EX", "PX", "EXAT", "PXAT"), "33177117420000")
	number := g.number
	kind := g.rng.IntN(15)
	if g.peer.Valkey {
		kind = 0
	}
	switch kind {
	case 0:
		return call1(words("MSETEX", "2", g.pick(g.all...), g.text(), g.pick("s1", "s4"), g.text()),
			g.maybe(2, g.pick("NX", "XX")), expiry, g.maybe(4, "KEEPTTL"))
	case 1, 2:
		by := "BYINT"
		if kind == 2 {
			by, number = "BYFLOAT", g.float
		}
		return call1(words("INCREX", g.pick("n1", "n2", "n3"), by, number()), g.maybe(2, "SATURATE"),
			g.maybe(3, "LBOUND", number()), g.maybe(3, "UBOUND", number()), expiry, g.maybe(4, g.pick("ENX", "PERSIST")))
	case 3:
		return call1(words("XDELEX", key), policy, ids)
	case 4, 5:
		return call1(words("XACKDEL", key, group), policy, ids)
	case 6:
		return call1(words("XNACK", key, group, g.pick("SILENT", "FAIL", "FATAL")), ids, g.maybe(3, "FORCE"),
			g.maybe(4, "RETRYCOUNT", g.positive()))
	case 7:
		return call1(words("XTRIM", key), trim, g.maybe(4, "LIMIT", g.positive()), policy)
	case 8, 9:
		return words("XREADGROUP", "GROUP", group, "c1", "COUNT", "3", "STREAMS", key, ">")
	case 10:
		return words("XINFO", "GROUPS", key)
	}
	return call1(words("XADD", key), g.maybe(6, append(policy, trim...)...), words(g.nextID(), "f", "v"))
}
