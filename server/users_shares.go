package server

// INFO shares: who holds the most of each limit that users share (internal/fair). The loop runs this file.

import (
	"strconv"
	"strings"

	"github.com/evald/evald/internal/fair"
	"github.com/evald/evald/server/internal/info"
)

// maxShownShares bounds the lines for each limit, and so the labels of metrics.
const maxShownShares = 20

// infoShares writes the users who hold the most of each shared limit.
func (s *Server) infoShares(b *strings.Builder) {
	line := 0
	show := func(pool string, holdings []fair.Holding) {
		for _, h := range holdings {
			info.Fields(b, "user_share"+strconv.Itoa(line), info.Parts{"pool", pool, "held", h.Held, "name", info.User(h.User)})
			line++
		}
	}
	show("call_ids_bytes", s.callIDs.Top(maxShownShares))
	s.live.Top(maxShownShares, show)
	show("search_cursor_bytes", s.indexes.TopCursors(maxShownShares))
	if g := s.rest.gateway; g != nil {
		g.Top(maxShownShares, show)
	}
	show("rest_memory", s.rest.budget.Top(maxShownShares))
}
