package rdb

import (
	"strconv"

	"github.com/evald/evald/engine/listpack"
)

// A listNode is a node of a quicklist: a valid listpack, or one plain item.
type listNode struct {
	data  []byte
	plain bool
}

// packedList reads a quicklist of listpacks, and leaves its items in the nodes.
func (r *decoder) packedList() Value {
	v := Value{Kind: List}
	for n := r.count(1); n > 0 && !r.bad; n-- {
		container, data := r.length(), r.string()
		count, err := 1, error(nil)
		if container == nodePacked {
			data = listpack.Normalize(data)
			count, err = listpack.Validate(data)
		}
		if err != nil || len(data) == 0 || container != nodePlain && container != nodePacked {
			r.fail()
		}
		v.nodes, v.packed = append(v.nodes, listNode{data, container == nodePlain}), v.packed+count
	}
	if v.packed == 0 {
		r.fail()
	}
	return v
}

// EachItem calls f for the items of a list or set, packed or not. An item is valid only during the call.
func (v *Value) EachItem(f func(item []byte)) {
	for _, item := range v.Items {
		f(item)
	}
	var digits []byte
	for _, n := range v.nodes {
		if n.plain {
			f(n.data)
			continue
		}
		for p := listpack.First(n.data); p != listpack.End; p = listpack.Next(n.data, p) {
			text, number, isInt := listpack.Get(n.data, p)
			if isInt {
				digits = strconv.AppendInt(digits[:0], number, 10)
				text = digits
			}
			f(text)
		}
	}
}

// unpack moves the items of a packed list to Items.
func (v *Value) unpack() {
	var r decoder
	for _, n := range v.nodes {
		if n.plain {
			v.Items = append(v.Items, n.data)
		} else {
			v.Items = append(v.Items, r.listpack(n.data)...)
		}
	}
	v.nodes, v.packed = nil, 0
}
