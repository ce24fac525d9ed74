package search

// GEOSHAPE fields: points and polygons in a plane. A term is the bounding box followed by the WKT text.

import (
	"math"
	"strings"

	"github.com/peterstace/simplefeatures/geom"
)

const (
	maxShape      = 16 << 10 // bytes of WKT; comparing two shapes cannot yield
	maxCoordinate = 1e15
	boxBytes      = 32
)

func parseShape(text string) (shape geom.Geometry, box string) {
	kind, _, _ := strings.Cut(text, "(")
	if kind = fold(strings.TrimSpace(kind)); kind != "point" && kind != "polygon" || len(text) > maxShape {
		fail("ERR a shape must be a POINT or a POLYGON of at most %d bytes", maxShape)
	}
	shape, err := geom.UnmarshalWKT(text, geom.NoValidate{})
	low, high, _ := shape.Envelope().MinMaxXYs()
	for _, x := range []float64{low.X, low.Y, high.X, high.Y} {
		if math.Abs(x) > maxCoordinate {
			fail("ERR a coordinate exceeds %g", maxCoordinate)
		}
		box += numberTerm(x)
	}
	if err == nil {
		err = shape.Validate()
	}
	if err != nil {
		fail("ERR invalid shape: %.200v", err)
	}
	return shape, box
}

func boxesOverlap(a, b string) bool {
	return a[:8] <= b[16:24] && b[:8] <= a[16:24] && a[8:16] <= b[24:32] && b[8:16] <= a[24:32]
}

// shapeLeaf matches the shapes that have a relation to the given one.
func (c *call) shapeLeaf(f *field, relation, text string) *node {
	given, box := parseShape(text)
	c.hold(8 * len(text))
	return leaf(opTerms, f, termRange{accept: func(term string) (holds bool) {
		if !boxesOverlap(term, box) {
			return relation == "DISJOINT"
		}
		c.tick(checkEffort)
		shape, err := geom.UnmarshalWKT(term[boxBytes:], geom.NoValidate{})
		check(err)
		switch relation {
		case "WITHIN":
			holds, err = geom.Within(shape, given)
		case "CONTAINS":
			holds, err = geom.Contains(shape, given)
		default:
			holds = geom.Intersects(shape, given) == (relation == "INTERSECTS")
		}
		if err != nil {
			fail("ERR cannot compare the shapes: %.200v", err)
		}
		return holds
	}})
}
