package command

// Reply takes the one reply of a handler: as the client's output in RESP2 or RESP3, or as Lua values for a
// script. After Array, Map, Set or Push the announced number of replies must follow. Bytes are copied
// during the call.
type Reply interface {
	// Proto is 2 or 3: the form in which the receiver wants maps, sets, doubles and nulls. Writers convert
	// by themselves. Handlers ask only where Redis replies in another shape.
	Proto() int
	Int(n int64)
	Bulk(b []byte)
	BulkString(s string)
	Status(s string)
	Error(msg string) // with its code: "ERR syntax error"
	Nil()             // null bulk in RESP2
	NilArray()        // null array in RESP2
	Double(f float64)
	Position(f float64)        // a double with 17 decimals, as Redis prints coordinates; bulk in RESP2
	Bool(b bool)               // integer 1 or 0 in RESP2
	BigNumber(s string)        // bulk in RESP2
	Verbatim(format, s string) // bulk in RESP2
	Array(n int)
	Map(n int) // n pairs; flat array of 2n in RESP2
	Set(n int) // array in RESP2
	Push(n int)
	// DeferArray begins an array whose length is not yet known. EndArray takes its mark and sets the
	// length. DeferMap and DeferSet work likewise; EndMap counts pairs.
	DeferArray() int
	EndArray(mark, n int)
	DeferMap() int
	EndMap(mark, n int)
	DeferSet() int
	EndSet(mark, n int)
	// Full reports whether the receiver cannot take n bytes more. Such a client is beyond its output limit
	// and is closed; such a script is out of memory and is stopped. A handler that repeats as often as the
	// client says must ask Full, and may then leave the reply incomplete.
	Full(n int) bool
}

// Buffered is a Reply that gathers in one buffer. A handler that writes much may grow the buffer in its own
// way, and remove what it has written.
type Buffered interface {
	Reply
	Buffer() *[]byte
}
