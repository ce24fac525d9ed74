package main

// The page that shows a board, and the server-sent events that update it.

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"log"
	"net/http"

	"github.com/evald/evald/client"
)

//go:embed page.html
var page []byte

func showPage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Write(page)
}

// stream sends the top ten, and again whenever they change. All pages that watch a board share one query on the server. If the
// stream ends, the browser opens it again.
func stream(w http.ResponseWriter, r *http.Request, b *client.Board) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	for rows, err := range b.Watch(r.Context(), 10) {
		if err != nil {
			log.Print(err)
			fmt.Fprint(w, "event: failed\ndata: the board is not available\n\n")
			return
		}
		data, _ := json.Marshal(append([]client.Row{}, rows...))
		fmt.Fprintf(w, "data: %s\n\n", data)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
	}
}
