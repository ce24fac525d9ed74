package move

// Each direction between two leaders has its own connection and goroutine. A frame is two lengths, u32, then a Message as
// JSON and its records.

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net"

	"github.com/evald/evald/cluster/shard"
)

const (
	service     = shard.BulkService
	queueLength = 4 * windowCount
	maxHeader   = 1 << 20
)

// An Arrival is a message with its sender.
type Arrival struct {
	From int
	Message
}

// Links carries the messages of one leadership. It drops those that it cannot deliver. Only the event loop calls it.
type Links struct {
	Arrivals chan *Arrival

	network shard.Network
	ctx     context.Context
	cancel  func()
	out     map[int]*link
}

type link struct {
	leader uint64
	queue  chan Message
	cancel func()
}

// Listen accepts messages until Close, and calls wake after each.
func Listen(network shard.Network, wake func()) *Links {
	l := &Links{Arrivals: make(chan *Arrival, queueLength), network: network, out: map[int]*link{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	network.Handle(service, func(from int, c net.Conn) {
		defer c.Close()
		defer context.AfterFunc(l.ctx, func() { c.Close() })()
		for r := bufio.NewReader(c); ; wake() {
			a := &Arrival{From: from}
			if readFrame(r, &a.Message) != nil {
				return
			}
			select {
			case l.Arrivals <- a:
			case <-l.ctx.Done():
				return
			}
		}
	})
	return l
}

// Close ends all connections.
func (l *Links) Close() {
	l.network.Handle(service, nil)
	l.cancel()
}

// Send queues a message for the last known leader of a shard.
func (l *Links) Send(to int, m Message) {
	shards := l.network.Topology().Shards
	if to >= len(shards) {
		return
	}
	k := l.out[to]
	if k == nil || k.leader != shards[to].Leader {
		if k != nil {
			k.cancel()
		}
		ctx, cancel := context.WithCancel(l.ctx)
		k = &link{shards[to].Leader, make(chan Message, queueLength), cancel}
		l.out[to] = k
		go l.run(ctx, to, k.queue)
	}
	select {
	case k.queue <- m:
	default:
	}
}

func (l *Links) run(ctx context.Context, to int, queue chan Message) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-queue:
			c, err := l.network.Dial(ctx, to, 0, service)
			if err == nil {
				pump(ctx, c, m, queue)
				continue
			}
			for len(queue) > 0 { // what still matters will be repeated
				<-queue
			}
		}
	}
}

// pump writes m and later messages until the connection fails.
func pump(ctx context.Context, c net.Conn, m Message, queue chan Message) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { c.Close() })
	go func() {
		_, _ = c.Read(make([]byte, 1)) // returns when the peer closes
		cancel()
	}()
	for writeFrame(c, &m) == nil {
		select {
		case m = <-queue:
		case <-ctx.Done():
			return
		}
	}
}

var errFrameSize = errors.New("move: frame too large")

func writeFrame(w io.Writer, m *Message) error {
	if len(m.Records) > math.MaxInt32 {
		return errFrameSize
	}
	header, _ := json.Marshal(m) // plain data
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(len(header))), uint32(len(m.Records)))
	_, err := w.Write(append(b, header...))
	if err == nil && len(m.Records) > 0 {
		_, err = w.Write(m.Records)
	}
	return err
}

func readFrame(r io.Reader, m *Message) error {
	var lengths [8]byte
	if _, err := io.ReadFull(r, lengths[:]); err != nil {
		return err
	}
	header, records := binary.BigEndian.Uint32(lengths[:]), binary.BigEndian.Uint32(lengths[4:])
	if header > maxHeader || records > math.MaxInt32 {
		return errFrameSize
	}
	b := make([]byte, header+records)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	m.Records = b[header:]
	return json.Unmarshal(b[:header], m)
}
