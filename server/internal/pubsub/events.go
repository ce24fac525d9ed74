package pubsub

// The channels and payloads of keyspace events, including the subkey notifications that name the fields of a hash.

import (
	"bytes"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// Events turns keyspace events into messages.
type Events struct {
	KS *engine.Keyspace
	// Send gets each message, which is valid only during the call.
	Send func(m *Message)

	channel, payload []byte // scratch
	message          Message
}

func (ev *Events) begin(prefix string, db int) []byte {
	return append(strconv.AppendInt(append(ev.channel[:0], prefix...), int64(db), 10), "__:"...)
}

func (ev *Events) send(payload []byte) {
	ev.message = Message{Channel: ev.channel, Payload: payload}
	ev.Send(&ev.message)
	ev.message = Message{}
}

// Publish sends an event to the channels that notify-keyspace-events selects. It is a callback of Keyspace.EachEvent.
func (ev *Events) Publish(e engine.Event, key []byte) {
	selected := ev.KS.Events().Selected
	if selected&engine.EventKeyspace != 0 {
		ev.channel, ev.payload = append(ev.begin("__keyspace@", e.DB), key...), append(ev.payload[:0], e.Name...)
		ev.send(ev.payload)
	}
	if selected&engine.EventKeyevent != 0 {
		ev.channel = append(ev.begin("__keyevent@", e.DB), e.Name...)
		ev.send(key)
	}
	if e.Class == engine.EventHash {
		ev.publishFields(e, key, selected)
	}
}

func (ev *Events) publishFields(e engine.Event, key []byte, selected engine.EventClass) {
	if selected&engine.EventSubkeyspace != 0 {
		ev.channel = append(ev.begin("__subkeyspace@", e.DB), key...)
		ev.sendFields(append(append(ev.payload[:0], e.Name...), '|'))
	}
	if selected&engine.EventSubkeyevent != 0 {
		ev.channel = append(ev.begin("__subkeyevent@", e.DB), e.Name...)
		ev.sendFields(append(appendWithLength(ev.payload[:0], key), '|'))
	}
	if selected&engine.EventSubkeyspaceItem != 0 && bytes.IndexByte(key, '\n') < 0 { // the channel would be ambiguous
		ev.channel = append(append(ev.begin("__subkeyspaceitem@", e.DB), key...), '\n')
		ev.payload = append(ev.payload[:0], e.Name...)
		prefix := len(ev.channel)
		ev.KS.EachEventField(func(field []byte) {
			ev.channel = append(ev.channel[:prefix], field...)
			ev.send(ev.payload)
		})
	}
	if selected&engine.EventSubkeyspaceEvent != 0 {
		ev.channel = append(append(append(ev.begin("__subkeyspaceevent@", e.DB), e.Name...), '|'), key...)
		ev.sendFields(ev.payload[:0])
	}
}

// sendFields appends the event's fields to payload, and sends it.
func (ev *Events) sendFields(payload []byte) {
	prefix := len(payload)
	ev.KS.EachEventField(func(field []byte) { payload = append(appendWithLength(payload, field), ',') })
	if len(payload) > prefix {
		ev.send(payload[:len(payload)-1])
	}
	if cap(payload) <= command.SmallOutput {
		ev.payload = payload
	}
}

func appendWithLength(dst, b []byte) []byte {
	return append(append(strconv.AppendInt(dst, int64(len(b)), 10), ':'), b...)
}
