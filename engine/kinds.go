package engine

import (
	"errors"
	"fmt"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/intset"
	"github.com/evald/evald/engine/stream"
)

// newBig returns an empty object of a big kind.
func (ks *Keyspace) newBig(k Kind) object {
	switch k {
	case KindHashBig:
		return ks.newBigHash()
	case KindZSetBig:
		return ks.newBigZSet()
	case KindSetBig:
		return ks.newBigSet()
	case KindListBig:
		return newBigList()
	case kindLongString:
		return &longString{pool: &ks.objects.slabs}
	case kindModuleBig:
		o := newModuleObject(nil)
		o.hashKey = &ks.keys.tables
		return o
	case KindStream:
		return &bigStream{ks, stream.New()}
	}
	panic(fmt.Sprintf("engine: kind %d has no object", k))
}

// validInline checks that b is a valid small value of kind k.
func validInline(k Kind, b []byte) error {
	switch k {
	case KindRaw:
		return nil
	case kindModule:
		return validInlineModule(b)
	case kindHashTimed:
		return validTriples(b)
	case KindInt:
		if len(b) != intBytes {
			return errors.New("bad integer")
		}
		return nil
	case KindSetInts:
		if err := intset.Valid(b); err != nil {
			return err
		}
		if intset.Len(b) == 0 {
			return errors.New("empty set")
		}
		return nil
	case KindHashCompact, KindZSetCompact, KindSetCompact, KindListCompact:
		if err := compact.Valid(b); err != nil {
			return err
		}
		n := compact.Len(b)
		if n == 0 || (k == KindHashCompact || k == KindZSetCompact) && n%2 != 0 {
			return errors.New("bad number of elements")
		}
		return nil
	}
	return fmt.Errorf("kind %d is not kept inline", k)
}
