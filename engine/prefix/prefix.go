// Package prefix finds the values that are registered under the prefixes of a name.
package prefix

import (
	"cmp"
	"iter"
	"slices"
)

// An Index maps prefixes to values. A search makes one lookup for each distinct length of a prefix, up to that of the name.
// The zero value is empty. It is not safe for concurrent use.
type Index[T comparable] struct {
	values  map[string][]T
	lengths []length // ascending
}

type length struct{ bytes, prefixes int }

func (x *Index[T]) findLength(bytes int) (int, bool) {
	return slices.BinarySearchFunc(x.lengths, bytes, func(l length, bytes int) int { return cmp.Compare(l.bytes, bytes) })
}

// Add registers a value, also if the prefix has it already.
func (x *Index[T]) Add(prefix string, value T) {
	if x.values == nil {
		x.values = map[string][]T{}
	}
	if x.values[prefix] == nil {
		i, found := x.findLength(len(prefix))
		if !found {
			x.lengths = slices.Insert(x.lengths, i, length{bytes: len(prefix)})
		}
		x.lengths[i].prefixes++
	}
	x.values[prefix] = append(x.values[prefix], value)
}

// Remove undoes one Add, if there was one.
func (x *Index[T]) Remove(prefix string, value T) {
	values := x.values[prefix]
	switch at := slices.Index(values, value); {
	case at < 0:
	case len(values) > 1:
		x.values[prefix] = slices.Delete(values, at, at+1)
	default:
		delete(x.values, prefix)
		i, _ := x.findLength(len(prefix))
		if x.lengths[i].prefixes--; x.lengths[i].prefixes == 0 {
			x.lengths = slices.Delete(x.lengths, i, i+1)
		}
	}
}

// Matches yields the values of each prefix of name: those of shorter prefixes first, and then in the order of Add.
// The index must not change meanwhile.
func (x *Index[T]) Matches(name []byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, l := range x.lengths {
			if l.bytes > len(name) {
				return
			}
			for _, value := range x.values[string(name[:l.bytes])] {
				if !yield(value) {
					return
				}
			}
		}
	}
}
