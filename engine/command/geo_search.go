package command

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/geohash"
	"github.com/evald/evald/engine/order"
)

// geoQuery is a parsed GEORADIUS or GEOSEARCH.
type geoQuery struct {
	shape                         geohash.Shape
	polygon                       geohash.Polygon // if not nil, shape has only the centre and unit of distances
	withCoord, withDist, withHash bool
	count                         int64
	any, sorted, descending       bool
	store                         []byte // nil: reply
	storeDist                     bool
	fromMember, fromLonLat        bool
	byRadius, byBox               bool
	missingMember                 bool
}

const geoAreaSyntax = "<<FROMMEMBER member | FROMLONLAT longitude latitude> " +
	"<BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> | " +
	"BYPOLYGON count longitude latitude [longitude latitude ...]>"

const errGeoMember Error = "ERR could not decode requested zset member"

// radius reads a distance and its unit at arguments i and i+1.
func (q *geoQuery) radius(c *Ctx, i int) error {
	r, ok := ParseFloat(c.Args[i])
	if !ok {
		return Error("ERR need numeric radius")
	}
	if r < 0 {
		return Error("ERR radius cannot be negative")
	}
	if q.shape.Unit, ok = geohash.ParseUnit(c.Args[i+1]); !ok {
		return errGeoUnit
	}
	q.shape.Radius = r
	return nil
}

func (q *geoQuery) box(c *Ctx, i int) error {
	w, ok := ParseFloat(c.Args[i])
	if !ok {
		return Error("ERR need numeric width")
	}
	h, ok := ParseFloat(c.Args[i+1])
	if !ok {
		return Error("ERR need numeric height")
	}
	if w < 0 || h < 0 {
		return Error("ERR height or width cannot be negative")
	}
	if q.shape.Unit, ok = geohash.ParseUnit(c.Args[i+2]); !ok {
		return errGeoUnit
	}
	q.shape.Box, q.shape.Width, q.shape.Height = true, w, h
	return nil
}

// vertices reads a polygon, whose number of vertices is argument i.
func (q *geoQuery) vertices(c *Ctx, i int) (err error) {
	n, ok := ParseInt(c.Args[i])
	if !ok {
		return Error("ERR invalid number of vertices")
	}
	if n < 3 || n > int64(len(c.Args)-i-1)/2 {
		return Error("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
	}
	q.polygon = make(geohash.Polygon, n)
	for j := range q.polygon {
		v := &q.polygon[j]
		if v.Longitude, v.Latitude, err = lonLat(c, i+1+2*j); err != nil {
			return err
		}
	}
	q.shape.Longitude, q.shape.Latitude = q.polygon.Centre()
	q.shape.Unit = 1
	return nil
}

// around makes a member's position the centre. If the key is absent, there is nothing to find, which is no
// error.
func (q *geoQuery) around(z *engine.ZSet, member []byte) error {
	if !z.Exists() {
		q.missingMember = true
		return nil
	}
	s, ok := z.Score(member)
	if !ok {
		return errGeoMember
	}
	q.shape.Longitude, q.shape.Latitude = geohash.Decode(geohash.Bits(s))
	return nil
}

// option reads, at argument i, an option that both families share. used is how many arguments it took, 0 if
// there is no such option.
func (q *geoQuery) option(c *Ctx, i int) (used int, err error) {
	switch {
	case c.Is(i, "withdist"):
		q.withDist = true
	case c.Is(i, "withhash"):
		q.withHash = true
	case c.Is(i, "withcoord"):
		q.withCoord = true
	case c.Is(i, "any"):
		q.any = true
	case c.Is(i, "asc"):
		q.sorted, q.descending = true, false
	case c.Is(i, "desc"):
		q.sorted, q.descending = true, true
	case c.Is(i, "count") && i+1 < len(c.Args):
		if q.count, err = c.Int(i + 1); err != nil {
			return 0, err
		}
		if q.count <= 0 {
			return 0, Error("ERR COUNT must be > 0")
		}
		return 2, nil
	default:
		return 0, nil
	}
	return 1, nil
}

// georadius is GEORADIUS[BYMEMBER][_RO].
func georadius(c *Ctx, byMember, mayStore bool) error {
	z, err := c.DB.ZSet(c.Args[1])
	if err != nil {
		return err
	}
	var q geoQuery
	i := 6
	if byMember {
		i = 5
		if err := q.around(&z, c.Args[2]); err != nil {
			return err
		}
		if z.Exists() { // sic: the radius is not checked if the key is absent
			err = q.radius(c, 3)
		}
	} else if q.shape.Longitude, q.shape.Latitude, err = lonLat(c, 2); err == nil {
		err = q.radius(c, 4)
	}
	if err != nil {
		return err
	}
	for i < len(c.Args) {
		used, err := q.option(c, i)
		switch {
		case err != nil:
			return err
		case used > 0:
			i += used
		case mayStore && i+1 < len(c.Args) && (c.Is(i, "store") || c.Is(i, "storedist")):
			q.store, q.storeDist = c.Args[i+1], c.Is(i, "storedist")
			i += 2
		default:
			return ErrSyntax
		}
	}
	if q.store != nil && (q.withDist || q.withHash || q.withCoord) {
		return Error("ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	}
	return q.run(c, &z, "georadiusstore")
}

// geosearch is GEOSEARCH and GEOSEARCHSTORE. The source key is argument src. If an option is repeated, the
// last one counts. But FROMMEMBER excludes FROMLONLAT, and BYRADIUS excludes BYBOX.
func geosearch(c *Ctx, src int, store bool) error {
	z, err := c.DB.ZSet(c.Args[src])
	if err != nil {
		return err
	}
	var q geoQuery
	if store {
		q.store = c.Args[1]
	}
	for i := src + 1; i < len(c.Args); {
		left := len(c.Args) - i - 1
		used, err := q.option(c, i)
		switch {
		case err != nil || used > 0:
		case c.Is(i, "storedist") && store:
			q.storeDist, used = true, 1
		case c.Is(i, "bypolygon") && left >= 2 && !q.fromMember && !q.fromLonLat && !q.byRadius && !q.byBox:
			err = q.vertices(c, i+1)
			used = 2 + 2*len(q.polygon)
		case q.polygon != nil: // it excludes the options below
			err = ErrSyntax
		case c.Is(i, "fromlonlat") && left >= 2 && !q.fromMember:
			q.fromLonLat, used = true, 3
			q.shape.Longitude, q.shape.Latitude, err = lonLat(c, i+1)
		case c.Is(i, "frommember") && left >= 1 && !q.fromLonLat:
			q.fromMember, used = true, 2
			err = q.around(&z, c.Args[i+1])
		case c.Is(i, "byradius") && left >= 2 && !q.byBox:
			q.byRadius, used = true, 3
			err = q.radius(c, i+1)
		case c.Is(i, "bybox") && left >= 3 && !q.byRadius:
			q.byBox, used = true, 4
			err = q.box(c, i+1)
		default:
			err = ErrSyntax
		}
		if err != nil {
			return err
		}
		i += used
	}
	name := c.Spec.Name
	switch {
	case store && (q.withDist || q.withHash || q.withCoord):
		return Error("ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case q.polygon != nil:
	case !q.fromMember && !q.fromLonLat:
		return Error("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + name)
	case !q.byRadius && !q.byBox:
		return Error("ERR exactly one of BYRADIUS and BYBOX can be specified for " + name)
	}
	return q.run(c, &z, "geosearchstore")
}

// run searches and replies or stores.
func (q *geoQuery) run(c *Ctx, z *engine.ZSet, event string) error {
	if q.any && q.count == 0 {
		return Error("ERR the ANY argument requires COUNT argument")
	}
	if q.count > 0 && !q.sorted && !q.any {
		q.sorted = true
	}
	hits := c.items()
	defer c.release(hits)
	n := q.search(z, hits)
	if q.store != nil {
		q.storeHits(c, hits, n, event)
		return nil
	}
	c.Reply.Array(n)
	for i := range n {
		member, score := hits.at(i)
		c.KS.YieldPoint(len(member))
		q.replyHit(c, member, score)
	}
	return nil
}

// search adds the members in the area to hits, with their scores. It returns how many of them are the result.
func (q *geoQuery) search(z *engine.ZSet, hits *items) (n int) {
	if q.missingMember || !z.Exists() {
		return 0
	}
	var distances chunked.List[float64]
	ranges := q.ranges()
	for _, r := range ranges.All() {
		from, to := z.CountBelow(float64(r.Min), false), z.CountBelow(float64(r.Max), false)
		z.Walk(from, to-from, false, func(m []byte, s float64) bool {
			if d, ok := q.within(hits.ks, s); ok {
				if hits.add(m, s); q.sorted {
					distances.Append(d)
				}
			}
			return !q.any || int64(hits.len()) < q.count
		})
		if q.any && int64(hits.len()) >= q.count {
			break
		}
	}
	if n = hits.len(); q.count > 0 {
		n = int(min(int64(n), q.count))
	}
	if q.sorted {
		hits.sort(0, n, q.descending, func(i int) uint64 { return order.OfFloat(*distances.At(i)) }, nil)
	}
	return n
}

func (q *geoQuery) ranges() geohash.Ranges {
	if q.polygon != nil {
		return q.polygon.Search()
	}
	return q.shape.Search()
}

// within reports whether a score is in the area, and then its distance from the centre in metres.
func (q *geoQuery) within(ks *engine.Keyspace, score float64) (float64, bool) {
	if q.polygon == nil {
		return q.shape.Within(geohash.Bits(score))
	}
	ks.YieldPoint(16 * len(q.polygon)) // the bytes of the vertices
	if !q.polygon.Contains(geohash.Decode(geohash.Bits(score))) {
		return 0, false
	}
	return q.distance(score), true
}

// distance returns the distance of a hit, in the query's unit.
func (q *geoQuery) distance(score float64) float64 {
	longitude, latitude := geohash.Decode(geohash.Bits(score))
	return geohash.Distance(q.shape.Longitude, q.shape.Latitude, longitude, latitude) / q.shape.Unit
}

func (q *geoQuery) replyHit(c *Ctx, member []byte, score float64) {
	n := 1
	for _, with := range []bool{q.withDist, q.withHash, q.withCoord} {
		if with {
			n++
		}
	}
	if n > 1 {
		c.Reply.Array(n)
	}
	c.Reply.Bulk(member)
	if q.withDist {
		c.Reply.Bulk(geohash.AppendDistance(c.scratch[:0], q.distance(score)))
	}
	if q.withHash {
		c.Reply.Int(int64(geohash.Bits(score)))
	}
	if q.withCoord {
		coordinates(c, geohash.Bits(score))
	}
}

// storeHits stores the first n hits. In a huge area a member can be among them twice, which the reply counts.
func (q *geoQuery) storeHits(c *Ctx, hits *items, n int, event string) {
	s := c.items()
	defer c.release(s)
	s.reserve(n)
	for i := range n {
		member, score := hits.at(i) // unchanged: any sorted set may be searched
		c.KS.YieldPoint(len(member))
		if q.storeDist {
			score = q.distance(score)
		}
		it, _ := s.find(member)
		it.score = score
	}
	storeScored(c, q.store, s, event, n)
	c.Reply.Int(int64(n))
}
