// Package session has what a client has set up on its connection: its user, database, protocol, modes, transaction and subscriptions.
// A session does not know how its bytes travel. That is the job of package transport. The event loop owns every session.
//
// # What a client may rely on
//
// A client sends its next commands before it has seen the replies to earlier ones. So it cannot check that a command runs in the state
// that it has asked for, and the server must guarantee that on every route:
//
//  1. A command runs in the state that the client has requested so far, or it does not run. If the server refuses MULTI, WATCH or a mode
//     for a reason of its own, it also keeps the commands that depend on it from running (server/refusal.go).
//  2. A change of leader is invisible, or it closes the connection. A session never continues with a part of its state missing.
//  3. After RESET, a pooled connection shows nothing of its previous user.
//
// # Declaring a piece of state
//
// Each field of Session has two tags, which say how it keeps the second and third promise:
//
//	reset:"clears"       RESET restores the value of a new connection
//	reset:"keeps"        it describes the client's library or connection, which RESET does not change
//
//	failover:"moves"     Introduce sends it to the next leader, and Restore reads it there
//	failover:"closes"    it refers to this server's data or tables. While it is set, the session is not Portable
//	failover:"drops"     it only restricts what the client may do on this node, so the next one does not need it
//
// TestDeclarations sets each field in turn and checks that Reset, Portable, Introduce and Restore do what its tags say. It fails for a
// field without tags.
//
// Watches, subscriptions, tracking and MONITOR are also listed in tables of the server. It removes them there before it calls Reset.
// In a planned failover it also takes the subscriptions out of the session, and moves them itself (package pubsub).
// SCRIPT DEBUG is kept by the script runtime, so the server itself clears it at RESET, and closes the connection at a change of leader.
package session

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/acl"
)

// A Session is the state of one client.
type Session struct {
	User      *acl.User  `reset:"clears" failover:"moves"`
	Anonymous bool       `reset:"clears" failover:"closes"` // it may only log in. The next leader would trust it as User
	DB        *engine.DB `reset:"clears" failover:"moves"`
	RESP3     bool       `reset:"clears" failover:"moves"`

	// A login while the server loads its users is checked again afterwards.
	Password  string `reset:"clears" failover:"closes"` // of such a login
	MustLogIn bool   `reset:"clears" failover:"closes"` // its last login got LOADING

	Addr    string `reset:"keeps" failover:"moves"` // host:port of the client
	TLS     bool   `reset:"keeps" failover:"moves"` // it speaks TLS to the node that it has dialled
	Name    string `reset:"clears" failover:"moves"`
	LibName string `reset:"keeps" failover:"moves"`
	LibVer  string `reset:"keeps" failover:"moves"`
	Trace   string `reset:"clears" failover:"moves"` // the traceparent of CLIENT SETINFO

	NoTouch   bool         `reset:"clears" failover:"moves"`
	NoEvict   bool         `reset:"clears" failover:"moves"`
	Redirects bool         `reset:"keeps" failover:"moves"` // CLIENT CAPA redirect
	Replies   ReplyMode    `reset:"clears" failover:"closes"`
	Triggers  trigger.Mode `reset:"clears" failover:"closes"`

	KnowsCluster bool `reset:"keeps" failover:"drops"`  // it follows MOVED
	ReadOnly     bool `reset:"clears" failover:"drops"` // READONLY
	SeesRaft     bool `reset:"keeps" failover:"moves"`  // HELLO with RAFT: cluster-client-mode does not apply
	WantsLeader  bool `reset:"keeps" failover:"closes"` // CLIENT CAPA leader: it has chosen this very node

	// Deadline belongs to the next command, which was blocked before it had to move: the server time, in unix ms, at which it times out.
	// 0: there is none.
	Deadline int64 `reset:"clears" failover:"moves"`

	Tx         Transaction    `reset:"clears" failover:"closes"`
	Watched    []*Watch       `reset:"clears" failover:"closes"`
	Subs       *Subscriptions `reset:"clears" failover:"closes"`
	Tracking   *Tracking      `reset:"clears" failover:"closes"`
	Monitoring bool           `reset:"clears" failover:"closes"`
}

// ReplyMode is the state of CLIENT REPLY. 0 is ON.
type ReplyMode uint8

// The bits of a ReplyMode.
const (
	RepliesOff ReplyMode = 1 << iota
	SkipThis             // the reply of the running command is dropped
	SkipNext             // CLIENT REPLY SKIP is running
)

// Silent reports whether the reply of the running command is dropped.
func (m ReplyMode) Silent() bool { return m&(RepliesOff|SkipThis) != 0 }

// Advance returns the mode for the next command.
func (m ReplyMode) Advance() ReplyMode {
	if m&SkipNext != 0 {
		return m&^SkipNext | SkipThis
	}
	return m &^ SkipThis
}

// Reset makes s the session of a new connection, which has the given user and database.
func (s *Session) Reset(user *acl.User, db *engine.DB) {
	*s = Session{
		User: user, Anonymous: !user.Open(), DB: db,
		Addr: s.Addr, TLS: s.TLS, LibName: s.LibName, LibVer: s.LibVer,
		Redirects: s.Redirects, KnowsCluster: s.KnowsCluster, WantsLeader: s.WantsLeader, SeesRaft: s.SeesRaft,
	}
}

// Portable reports whether the session can continue on another node.
func (s *Session) Portable() bool {
	loggedIn := !s.Anonymous && s.Password == "" && !s.MustLogIn
	hasModes := s.Replies != 0 || s.Triggers != 0 || s.WantsLeader
	inTransaction := s.Tx.Open || s.Tx.Conflict || len(s.Watched) > 0
	listens := s.Subs.Count() > 0 || s.Tracking != nil || s.Monitoring
	return loggedIn && !hasModes && !inTransaction && !listens
}
