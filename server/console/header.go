package console

// This file answers what the pages ask about function headers. It runs on HTTP goroutines, and reads nothing from the server.

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// header answers with the header of one function in a source, or of a script if the name is empty. Given a call, it also
// builds the keys that have templates.
func (c *Console) header(w http.ResponseWriter, r *http.Request, s *session) {
	var ask struct {
		Source, Name string
		Call         *struct {
			Prefix     string
			Keys, Args []string
		}
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	var found scripts.Pattern
	headers, _, _ := check.Headers(ask.Source) // a source that does not parse has no hints
	for _, h := range headers {
		if len(h.Problems) == 0 && (ask.Name == "" || strings.EqualFold(h.Name, ask.Name)) {
			found = h.CalledBy(s.user)
		}
	}
	hints := func(params []scripts.Param) []string {
		list := []string{}
		for _, p := range params {
			list = append(list, p.String()+": "+hint(p))
		}
		return list
	}
	codes, templates := []string{}, false
	for _, e := range found.Errors {
		if e.Code != "ERR" { // bugs have this code too
			codes = append(codes, e.Code)
		}
	}
	for _, key := range found.Keys {
		templates = templates || key.Template != ""
	}
	about := map[string]any{"purpose": found.Purpose, "keys": hints(found.Keys), "args": hints(found.Args),
		"reply": hints(found.Reply.Values), "errors": codes,
		"form": map[string]any{"keys": formFields(found.Keys), "args": formFields(found.Args), "templates": templates}}
	if call := ask.Call; call != nil {
		if !toBytes(&call.Prefix) || !allToBytes(call.Keys) || !allToBytes(call.Args) {
			fail(w, http.StatusBadRequest, errNotBytes)
			return
		}
		built, err := found.BuildKeys(call.Prefix, call.Keys, call.Args)
		if err != nil {
			fail(w, http.StatusBadRequest, err)
			return
		}
		keys := [][]byte{} // in base64, since a key need not be UTF-8
		for _, key := range built {
			keys = append(keys, []byte(key))
		}
		about["built"] = keys
	}
	answer(w, about)
}

func hint(p scripts.Param) string { return strings.TrimSuffix(p.Unit+", "+p.Text, ", ") }

// formField is an input of the form "Try it".
type formField struct {
	Label    string `json:"label"`
	Hint     string `json:"hint"`
	Many     bool   `json:"many"` // it takes one value per line
	Optional bool   `json:"optional"`
	Fallback string `json:"fallback"`
}

// formFields returns a field for each parameter that the caller provides. The parameters of a group share one.
func formFields(params []scripts.Param) []formField {
	fields := []formField{}
	for i, p := range params {
		if p.Group != "" {
			return append(fields, formField{Label: p.Group, Hint: scripts.Usage(params[i:]), Many: true, Optional: p.Optional})
		}
		if p.Template != "" {
			continue
		}
		f := formField{Label: p.Name, Hint: hint(p), Many: p.Repeated, Optional: p.Optional, Fallback: p.Default}
		if p.Optional {
			f.Hint = "optional " + f.Hint
		}
		fields = append(fields, f)
	}
	return fields
}
