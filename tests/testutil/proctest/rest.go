package proctest

// This file runs commands over HTTP.

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"unicode/utf8"

	"github.com/evald/evald/internal/wire/reply"
)

// REST sends commands to a server's rest-port.
type REST struct {
	Client     *http.Client
	URL, Token string
}

// Do runs a command as one request, and returns its reply in RESP2.
func (h REST) Do(args ...string) (v reply.Value, err error) {
	body, err := json.Marshal(args)
	if err != nil {
		return v, err
	}
	path := ""
	if slices.ContainsFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }) { // JSON cannot carry it
		body = nil
		for _, arg := range args {
			path += "/" + url.PathEscape(arg)
		}
	}
	request, err := http.NewRequest(http.MethodPost, h.URL+path, bytes.NewReader(body))
	if err != nil {
		return v, err
	}
	request.Header.Set("Authorization", "Bearer "+h.Token)
	request.Header.Set("Upstash-Response-Format", "resp2")
	response, err := h.Client.Do(request)
	if err != nil {
		return v, err
	}
	defer response.Body.Close()
	return reply.Read(bufio.NewReader(response.Body))
}
