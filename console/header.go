package console

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// header answers with the header of one function in a source, or of a script if the name is empty.
func (c *Console) header(w http.ResponseWriter, r *http.Request, _ *session) {
	var ask struct{ Source, Name string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	var found scripts.Pattern
	headers, _, _ := check.Headers(ask.Source) // a source that does not parse has no hints
	for _, h := range headers {
		if len(h.Problems) == 0 && (ask.Name == "" || strings.EqualFold(h.Name, ask.Name)) {
			found = h.Pattern
		}
	}
	hints := func(params []scripts.Param) []string {
		list := []string{}
		for _, p := range params {
			list = append(list, strings.TrimSuffix(p.String()+": "+p.Unit+", "+p.Text, ", "))
		}
		return list
	}
	answer(w, map[string]any{"purpose": found.Purpose, "keys": hints(found.Keys), "args": hints(found.Args),
		"reply": hints(found.Reply.Values)})
}
