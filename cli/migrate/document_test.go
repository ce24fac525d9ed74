package migrate

import (
	"testing"

	"github.com/evald/evald/engine/rdb"
)

func TestDigestIgnoresMemberOrder(t *testing.T) {
	of := func(text string) string {
		fields := []rdb.ModuleField{{Tag: rdb.StringField, String: []byte(text)}}
		sum, err := digest(nil, new(rdb.Writer).Module(rdb.ModuleData{Name: "ReJSON-RL", Version: 3, Fields: fields}), 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	sum := of(`{"a":1,"b":9007199254740993}`)
	if sum != of(`{"b":9007199254740993,"a":1}`) || sum == of(`{"a":1,"b":9007199254740992}`) {
		t.Error("the digest must depend on the values, and not on their order")
	}
}
