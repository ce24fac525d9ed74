package main

// The shop: its HTTP handlers, each of which runs on its request's goroutine, and its queue worker.

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/mail"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/examples/tickets/functions"
)

const (
	prefix = "shop" // both clients need the same one, or the worker reads another queue than the library fills
	show   = "gala" // also names the queue
)

//go:embed tickets.lua
var library string

type shop struct {
	tickets  functions.Tickets // the generated client of tickets.lua
	patterns *client.Client    // the bundled queue and rate limiter
}

// openShop loads the library and puts the show on sale, unless an earlier start has done so.
func openShop(ctx context.Context, rdb *redis.Client, seats int64) (*shop, error) {
	// Without REPLACE, a restart cannot undo an `evald deploy`.
	if err := rdb.FunctionLoad(ctx, library).Err(); err != nil && !strings.Contains(err.Error(), "already exists") {
		return nil, fmt.Errorf("load tickets.lua: %w", err)
	}
	s := &shop{functions.NewTickets(rdb).WithPrefix(prefix), client.New(rdb, client.Options{Prefix: prefix})}
	if _, err := s.tickets.TicketsOpen(ctx, functions.TicketsOpenArgs{Show: show, Seats: seats}); err != nil {
		return nil, err
	}
	return s, nil
}

// handler serves the shop. The limit applies to the purchases of each IP address.
func (s *shop) handler(limit client.Limit) http.Handler {
	limited := client.LimitHTTP{Limiter: client.NewNamedLimiter(s.patterns, "buy"), Limit: limit}
	mux := http.NewServeMux()
	mux.Handle("POST /seats/{seat}", limited.Handler(http.HandlerFunc(s.buy)))
	mux.HandleFunc("GET /left", s.left)
	return mux
}

func (s *shop) buy(w http.ResponseWriter, r *http.Request) {
	seat, badSeat := strconv.ParseInt(r.PathValue("seat"), 10, 64)
	customer, badCustomer := mail.ParseAddress(r.FormValue("customer"))
	if badSeat != nil || badCustomer != nil {
		http.Error(w, "the seat must be a number, and customer an e-mail address", http.StatusBadRequest)
		return
	}
	left, err := s.tickets.TicketsBuy(r.Context(), functions.TicketsBuyArgs{Show: show, Seat: seat, Customer: customer.Address})
	switch {
	case errors.Is(err, functions.ErrNoSeat):
		http.Error(w, "there is no such seat", http.StatusNotFound)
	case errors.Is(err, functions.ErrTaken):
		http.Error(w, "the seat is sold", http.StatusConflict)
	case err != nil: // the purchase may have run; if so, the same customer's repeat succeeds
		log.Print(err)
		http.Error(w, "try again", http.StatusServiceUnavailable)
	default:
		fmt.Fprintf(w, "seat %d is yours; %d left\n", seat, left)
	}
}

// left sends the number of unsold seats as a server-sent event, and again whenever it changes.
func (s *shop) left(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	for left, err := range s.tickets.WatchTicketsLeft(r.Context(), functions.TicketsLeftArgs{Show: show}) {
		if err != nil {
			log.Print(err)
			return // a browser's EventSource reconnects
		}
		fmt.Fprintf(w, "data: %d\n\n", left)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
	}
}

// confirm starts a worker that calls send at least once for each sale. After an error it retries, up to five tries in all.
func (s *shop) confirm(ctx context.Context, send func(ctx context.Context, seat, customer string) error) *client.Worker {
	return client.NewQueue(s.patterns, show).Work(ctx, func(ctx context.Context, job client.Job) error {
		return send(ctx, job.ID, job.Payload)
	}, client.WorkerOptions{Concurrency: 4, Lease: 10 * time.Second})
}
