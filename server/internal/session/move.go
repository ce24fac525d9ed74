package session

// How a session travels to another node. Nodes of the previous release read this format too:
//
//	CLIENT user db protocol name lib-name lib-ver address [TLS]
//
// The modes that are not at their default follow lib-ver, which has no spaces, as " name=value".

import (
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/acl"
)

// Introduction is the first word of the command that Introduce returns.
const Introduction = "CLIENT"

// Introduce returns the command that gives the session to another node.
func (s *Session) Introduce() [][]byte {
	protocol := "2"
	if s.RESP3 {
		protocol = "3"
	}
	var words [][]byte
	for _, word := range []string{Introduction, s.User.Name, strconv.Itoa(s.DB.Index()), protocol, s.Name, s.LibName,
		s.LibVer + s.modes(), s.Addr} {
		words = append(words, []byte(word))
	}
	if s.TLS {
		words = append(words, []byte("TLS"))
	}
	return words
}

func (s *Session) modes() (fields string) {
	if s.NoTouch {
		fields += " no-touch=on"
	}
	if s.NoEvict {
		fields += " no-evict=on"
	}
	if s.Redirects {
		fields += " capa=redirect"
	}
	if s.SeesRaft {
		fields += " raft=on"
	}
	if s.Deadline != 0 {
		fields += " deadline=" + strconv.FormatInt(s.Deadline, 10)
	}
	if s.Trace != "" {
		fields += " traceparent=" + s.Trace
	}
	return fields
}

// Restore takes over the session that another node has introduced. That node has authenticated the client. Restore returns false,
// and changes nothing, if the command is malformed or names a user or database that this node lacks.
func (s *Session) Restore(words [][]byte, users map[string]*acl.User, ks *engine.Keyspace) bool {
	if len(words) != 8 && len(words) != 9 {
		return false
	}
	user := users[string(words[1])]
	db, err := strconv.Atoi(string(words[2]))
	if user == nil || err != nil || db < 0 || db >= ks.Databases() {
		return false
	}
	s.User, s.Anonymous, s.DB, s.RESP3 = user, false, ks.DB(db), string(words[3]) == "3"
	s.Name, s.LibName, s.Addr, s.TLS = string(words[4]), string(words[5]), string(words[7]), len(words) == 9
	var modes string
	s.LibVer, modes, _ = strings.Cut(string(words[6]), " ")
	for field := range strings.FieldsSeq(modes) {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "no-touch":
			s.NoTouch = true
		case "no-evict":
			s.NoEvict = true
		case "raft":
			s.SeesRaft = true
		case "capa":
			s.Redirects = true
		case "deadline":
			s.Deadline, _ = strconv.ParseInt(value, 10, 64)
		case "traceparent":
			s.Trace = value
		}
	}
	return true
}
