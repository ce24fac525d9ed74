package server

// Subkey notifications: keyspace events that name the fields of a hash. The loop runs this.

import (
	"bytes"
	"strconv"

	"github.com/evald/evald/engine"
)

// publishFields sends an event of a hash to the selected subkey channels.
func (h *hub) publishFields(e engine.Event, key []byte) {
	selected := h.ks.Events().Selected
	if selected&engine.EventSubkeyspace != 0 {
		h.event = append(appendEventChannel(h.event[:0], "__subkeyspace@", e.DB), key...)
		h.publishFieldList(append(append(h.name[:0], e.Name...), '|'))
	}
	if selected&engine.EventSubkeyevent != 0 {
		h.event = append(appendEventChannel(h.event[:0], "__subkeyevent@", e.DB), e.Name...)
		h.publishFieldList(append(appendWithLength(h.name[:0], key), '|'))
	}
	if selected&engine.EventSubkeyspaceItem != 0 && bytes.IndexByte(key, '\n') < 0 { // the channel would be ambiguous
		h.event = append(append(appendEventChannel(h.event[:0], "__subkeyspaceitem@", e.DB), key...), '\n')
		h.name = append(h.name[:0], e.Name...)
		prefix := len(h.event)
		h.ks.EachEventField(func(field []byte) {
			h.event = append(h.event[:prefix], field...)
			h.sendEvent(h.name)
		})
	}
	if selected&engine.EventSubkeyspaceEvent != 0 {
		h.event = append(appendEventChannel(h.event[:0], "__subkeyspaceevent@", e.DB), e.Name...)
		h.event = append(append(h.event, '|'), key...)
		h.publishFieldList(h.name[:0])
	}
}

// publishFieldList appends the event's fields to message, and sends it to the channel h.event.
func (h *hub) publishFieldList(message []byte) {
	prefix := len(message)
	h.ks.EachEventField(func(field []byte) { message = append(appendWithLength(message, field), ',') })
	if len(message) > prefix {
		h.sendEvent(message[:len(message)-1])
	}
	if cap(message) <= keepOutput {
		h.name = message
	}
}

func appendWithLength(dst, b []byte) []byte {
	return append(append(strconv.AppendInt(dst, int64(len(b)), 10), ':'), b...)
}
