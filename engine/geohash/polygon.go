package geohash

// Polygons as search areas.

import "math"

// Polygon is a search area with at least 3 valid vertices. Its edges are straight in the plane of longitude and latitude,
// so none crosses the 180th meridian.
type Polygon []struct{ Longitude, Latitude float64 }

// Centre returns the mean of the vertices on the sphere, from which Valkey measures distances.
func (p Polygon) Centre() (longitude, latitude float64) {
	var x, y, z float64
	for _, v := range p {
		sinLon, cosLon := math.Sincos(v.Longitude * radian)
		sinLat, cosLat := math.Sincos(v.Latitude * radian)
		x, y, z = x+float64(cosLat*cosLon), y+float64(cosLat*sinLon), z+sinLat
	}
	return math.Atan2(y, x) / radian, math.Atan2(z, math.Hypot(x, y)) / radian
}

// Contains reports whether a position is inside, by the even-odd rule.
func (p Polygon) Contains(longitude, latitude float64) (inside bool) {
	b := p[len(p)-1]
	for _, a := range p {
		if (a.Latitude > latitude) != (b.Latitude > latitude) &&
			longitude < (b.Longitude-a.Longitude)*(latitude-a.Latitude)/(b.Latitude-a.Latitude)+a.Longitude {
			inside = !inside
		}
		b = a
	}
	return inside
}

// Search returns the score ranges of the smallest cells of which 3 by 3 cover the bounding box.
func (p Polygon) Search() (r Ranges) {
	var west, south, east, north uint32 = math.MaxUint32, math.MaxUint32, 0, 0
	for _, v := range p {
		bits := Encode(v.Longitude, v.Latitude)
		x, y := gather(bits>>1), gather(bits)
		west, south, east, north = min(west, x), min(south, y), max(east, x), max(north, y)
	}
	drop := 0
	for ; east-west > 2 || north-south > 2; drop += 2 {
		west, south, east, north = west/2, south/2, east/2, north/2
	}
	for x := west; x <= east; x++ {
		for y := south; y <= north; y++ {
			cell := spread(x)<<1 | spread(y)
			r.list[r.n] = Range{cell << drop, (cell + 1) << drop}
			r.n++
		}
	}
	return r
}
