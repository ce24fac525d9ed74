package callid

import (
	"encoding/binary"
	"reflect"
	"testing"
)

func TestRecordFormat(t *testing.T) {
	for value, want := range map[string]record{
		"\x01\x00\x00\x00\x00\x00\x00\x00\x02:1\r\n":                                 {sum: 1, proto: 2, reply: []byte(":1\r\n")},
		"\xfe\xff\xff\xff\xff\xff\xff\xff\x83\x07\x00\x00\x00\x00\x00\x00\x00:0\r\n": {sum: 1, proto: 3, stamp: 7, reply: []byte(":0\r\n")},
	} {
		if got, ok := decodeRecord([]byte(value)); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%q decodes to %+v, want %+v", value, got, want)
		}
		encoded := want.append(nil)
		if string(encoded) != value {
			t.Errorf("%+v encodes to %q, want %q", want, encoded, value)
		}
		// A server of 0.8.0 takes the call for one that has run if the value begins with its fingerprint.
		if ran := binary.LittleEndian.Uint64(encoded) == want.sum; ran != (want.stamp == 0) {
			t.Errorf("0.8.0 reads %+v as a call that has run: %t", want, ran)
		}
	}
}
