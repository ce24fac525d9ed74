package ownkeys

// This file finds out whether other clients have been active between two moments, at no cost to the server in between.

import (
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
)

// census describes the other clients of a server. The zero value means that they are unknown.
type census struct {
	at       time.Time
	runID    string
	accepted int64                        // their connections so far, including closed ones and HTTP requests
	clients  map[string]map[string]string // the fields of CLIENT LIST, by id
}

// takeCensus returns the zero value if the server refuses to tell, or if clients can write through other nodes.
func (t *Tracker) takeCensus(s session) census {
	c := census{at: time.Now(), clients: map[string]map[string]string{}}
	text, err := s.client().Do("INFO")
	info := reply.ParseInfo(text.String())
	_, raft := info["leader"]
	if err != nil || raft || info.Int("cluster_enabled") != 0 || info["role"] != "master" || info.Int("total_connections_received") == 0 {
		return census{}
	}
	list, err := s.client().Do("CLIENT", "LIST")
	if err != nil {
		return census{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.runID, c.accepted = info["run_id"], info.Int("total_connections_received")+info.Int("rest_requests")-int64(len(t.clients))
	for line := range strings.Lines(list.String()) {
		fields := map[string]string{}
		for field := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		if !t.clients[fields["id"]] && !strings.ContainsAny(fields["flags"], "SO") { // replicas and monitors cannot write
			c.clients[fields["id"]] = fields
		}
	}
	return c
}

// provenIdle is the idle time in seconds from which quietSince can tell a silent client from an active one, despite rounding.
const provenIdle = 3

// untilIdle returns how long the clients must stay silent for that. A test's fixture, for example, has just sent FLUSHALL.
func (c census) untilIdle() (wait time.Duration) {
	for _, fields := range c.clients {
		if idle, _ := strconv.Atoi(fields["idle"]); fields["tot-cmds"] == "" {
			wait = max(wait, time.Duration(provenIdle-idle)*time.Second)
		}
	}
	return wait
}

// quietSince reports whether no other client has connected, disconnected or run a command since an earlier census.
func (c census) quietSince(old census) bool {
	if c.at.IsZero() || old.at.IsZero() || c.runID != old.runID || c.accepted != old.accepted || len(c.clients) != len(old.clients) {
		return false
	}
	for id, now := range c.clients {
		before := old.clients[id]
		if before == nil || now["tot-cmds"] != before["tot-cmds"] || now["flags"] != before["flags"] {
			return false
		}
		idle, _ := strconv.ParseFloat(now["idle"], 64)
		if now["tot-cmds"] == "" && idle <= time.Since(old.at).Seconds()+1 { // evald and Redis 7 have only the idle time, in whole seconds
			return false
		}
	}
	return true
}
