package geohash

// Search areas: circles and boxes around a position, and the score ranges that cover them.

import "math"

// Shape is a search area around a valid position: a circle of Radius, or a rectangle of Width and Height if
// Box is set. Lengths are in units of Unit metres.
type Shape struct {
	Longitude, Latitude float64
	Box                 bool
	Radius              float64
	Width, Height       float64
	Unit                float64
}

// Range is a range of scores, Max excluded.
type Range struct{ Min, Max uint64 }

// Ranges holds the score ranges to search, at most nine. They are in the order in which Redis searches
// them, because unsorted results are listed in that order.
type Ranges struct {
	list [9]Range
	n    int
}

// All returns the ranges.
func (r *Ranges) All() []Range { return r.list[:r.n] }

// Match reports whether the position of a score is in the area. It returns the position and its distance
// from the centre in metres.
func (s *Shape) Match(bits uint64) (longitude, latitude, distance float64, ok bool) {
	longitude, latitude = Decode(bits)
	if _, ok = s.Within(bits); !ok && s.Box {
		return 0, 0, 0, false
	}
	return longitude, latitude, Distance(s.Longitude, s.Latitude, longitude, latitude), ok
}

// Within is Match without the position. The distance is valid only if ok.
func (s *Shape) Within(bits uint64) (distance float64, ok bool) {
	longitude, latitude := Decode(bits)
	// The distance along the meridian needs no trigonometry, and decides all but the cases that rounding could.
	const margin = 1e-6
	north := math.Abs(latitude-s.Latitude) * (radian * earthRadius)
	if !s.Box {
		if north*(1-margin)-margin > s.Radius*s.Unit {
			return 0, false
		}
		distance = Distance(s.Longitude, s.Latitude, longitude, latitude)
		return distance, distance <= s.Radius*s.Unit
	}
	height := s.Height * s.Unit / 2
	if north*(1-margin)-margin > height ||
		north*(1+margin)+margin > height && Distance(longitude, latitude, longitude, s.Latitude) > height ||
		Distance(longitude, latitude, s.Longitude, latitude) > s.Width*s.Unit/2 {
		return 0, false
	}
	return Distance(s.Longitude, s.Latitude, longitude, latitude), true
}

// bounds returns the rectangle of degrees around the area. A degree of longitude is shortest at the edge
// nearer to a pole.
func (s *Shape) bounds() area {
	height, width := s.Unit*s.Radius, s.Unit*s.Radius
	if s.Box {
		height, width = s.Unit*(s.Height/2), s.Unit*(s.Width/2)
	}
	dLat := height / earthRadius / radian
	edge := s.Latitude + dLat
	if s.Latitude < 0 {
		edge = s.Latitude - dLat
	}
	dLon := width / earthRadius / math.Cos(edge*radian) / radian
	return area{span{s.Longitude - dLon, s.Longitude + dLon}, span{s.Latitude - dLat, s.Latitude + dLat}}
}

// radius is the distance in metres from the centre to the farthest point.
func (s *Shape) radius() float64 {
	if !s.Box {
		return s.Radius * s.Unit
	}
	return math.Sqrt(float64(s.Width/2*(s.Width/2))+float64(s.Height/2*(s.Height/2))) * s.Unit
}

// step estimates the step of the grid whose cells are about as large as the area.
func step(radius, latitude float64) uint {
	const mercatorMax = 20037726.37
	if radius == 0 {
		return maxStep
	}
	n := -1
	for ; radius < mercatorMax; radius *= 2 {
		n++
	}
	if latitude > 66 || latitude < -66 { // cells are narrow towards the poles
		n--
		if latitude > 80 || latitude < -80 {
			n--
		}
	}
	return uint(min(max(n, 1), maxStep))
}

// Search returns the score ranges that cover the area: those of its own cell and of the neighbours into
// which it reaches.
func (s *Shape) Search() (r Ranges) {
	limits := s.bounds()
	n := step(s.radius(), s.Latitude)
	centre := encode(longitudes, latitudes, s.Longitude, s.Latitude, n)
	if n > 1 && !covered(centre, limits) {
		n--
		centre = encode(longitudes, latitudes, s.Longitude, s.Latitude, n)
	}
	own := centre.area()
	cut := n >= 2
	south := !cut || own.latitude.min >= limits.latitude.min
	north := !cut || own.latitude.max <= limits.latitude.max
	west := !cut || own.longitude.min >= limits.longitude.min
	east := !cut || own.longitude.max <= limits.longitude.max
	cells := [9]hash{0: centre}
	add := func(i, dx, dy int, wanted bool) {
		if wanted {
			cells[i] = centre.move(dx, dy)
		}
	}
	add(1, 0, 1, north)
	add(2, 0, -1, south)
	add(3, 1, 0, east)
	add(4, -1, 0, west)
	add(5, 1, 1, north && east)
	add(6, -1, 1, north && west)
	add(7, 1, -1, south && east)
	add(8, -1, -1, south && west)
	last := 0
	for i, c := range cells {
		if c == (hash{}) {
			continue
		}
		// In huge areas neighbours coincide. As in Redis, a cell is skipped only if it repeats the one before,
		// and never if it repeats the centre. Members may therefore come up twice (sic, TestTranscript).
		if last > 0 && c == cells[last] {
			continue
		}
		drop := 2 * (maxStep - c.step)
		r.list[r.n] = Range{c.bits << drop, (c.bits + 1) << drop}
		r.n++
		last = i
	}
	return r
}

// covered reports whether a cell and its neighbours reach the limits on all sides.
func covered(h hash, limits area) bool {
	return h.move(0, 1).area().latitude.max >= limits.latitude.max &&
		h.move(0, -1).area().latitude.min <= limits.latitude.min &&
		h.move(1, 0).area().longitude.max >= limits.longitude.max &&
		h.move(-1, 0).area().longitude.min <= limits.longitude.min
}
