package console

// This file tells the pages how the keys of the bundled patterns are named. It runs on HTTP goroutines.

import (
	"net/http"

	"github.com/evald/evald/internal/patternkeys"
)

func (c *Console) patterns(w http.ResponseWriter, _ *http.Request, _ *session) {
	answer(w, patternkeys.Sets())
}
