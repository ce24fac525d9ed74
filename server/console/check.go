package console

import (
	"encoding/json"
	"net/http"

	"github.com/evald/evald/scripting/check"
)

// check answers with the mistakes in a source that somebody is writing. It takes nothing of the command loop's time.
func (c *Console) check(w http.ResponseWriter, r *http.Request, _ *session) {
	var ask struct{ Source string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	type mistake struct {
		Line   int    `json:"line"`
		Column int    `json:"column"`
		Rule   string `json:"rule"`
		Text   string `json:"text"`
	}
	mistakes := []mistake{}
	for _, f := range c.checker.Source(check.KindOf("", ask.Source), ask.Source) {
		if !f.Extension {
			mistakes = append(mistakes, mistake{f.Line, f.Column, f.Rule, f.Text})
		}
	}
	answer(w, mistakes)
}
