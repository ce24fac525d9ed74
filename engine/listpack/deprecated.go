package listpack

// Names of earlier releases.

import "github.com/evald/evald/engine/decimal"

// ParseInt reads s as an integer if s is exactly how that integer is printed.
//
// Deprecated: use decimal.ParseInt.
func ParseInt(s []byte) (int64, bool) { return decimal.ParseInt(s) }
