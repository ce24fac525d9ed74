package client

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"time"
)

// SessionOptions are the options of a session store. A field that is zero has the value named beside it.
// A shorter Idle or Absolute applies to an existing session when it is next read. Longer ones apply to new sessions.
type SessionOptions struct {
	Prefix   string        // of the keys: "sess"
	Idle     time.Duration // a session ends after so long without use: 30 min
	Absolute time.Duration // a session ends after so long in any case: 24 h
	// Max is the number of sessions that a user may have, 0 = any number. Policy says which one ends beyond
	// that.
	Max    int64
	Policy SessionPolicy
	Grace  time.Duration // the old id of a rotated session finds it for so long: 10 s
	// Name keeps this store's sessions apart from those of others: it accepts only its own tokens. It is required, unless Prefix does that.
	Name string
}

// SessionPolicy says what happens when a user has too many sessions.
type SessionPolicy string

const (
	EvictOldest SessionPolicy = "oldest" // ends the oldest (default)
	EvictLRU    SessionPolicy = "lru"    // ends the one unused for longest
	Reject      SessionPolicy = "reject" // refuses the new one with ErrTaken
)

// Sessions stores sessions. A session's token is "tag.secret". The tag is a digest of the user's id. It
// says where to look the session up, because all keys of a user share a slot. The store keeps only a digest
// of the secret, so that whoever can read the database cannot pose as its users.
type Sessions struct {
	c *Client
	o SessionOptions
}

// NewSessions returns a session store. It panics if the store has no name.
func NewSessions(c *Client, o SessionOptions) *Sessions {
	o.Prefix = namespace("sess", o.Prefix, o.Name)
	if o.Idle <= 0 {
		o.Idle = 30 * time.Minute
	}
	if o.Absolute <= 0 {
		o.Absolute = 24 * time.Hour
	}
	if o.Policy == "" {
		o.Policy = EvictOldest
	}
	if o.Grace <= 0 {
		o.Grace = 10 * time.Second
	}
	return &Sessions{c, o}
}

// Session is a session as it was read.
type Session struct {
	Token    string // the content of the cookie; "" if the session was found by the old token of a rotation
	ID       string // its name in List and in Create's evicted; not a secret
	Version  int64
	Fields   map[string]string
	TTL      time.Duration // until it ends without use
	Deadline time.Duration // until it ends in any case
	tag      string
}

func digest(s string, bytes int) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:bytes])
}

func newSecret() string {
	var b [24]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

// userTag returns the tag of a user. Users without a name get one of their own.
func userTag(user string) string {
	if user == "" {
		return "anon-" + randomToken()[:24]
	}
	return digest(user, 12)
}

func (s *Sessions) key(tag, id string) string { return tagged(s.o.Prefix, tag, id) }
func (s *Sessions) index(tag string) string   { return tagged(s.o.Prefix, tag, "idx") }
func (s *Sessions) keys(tag, id string) []string {
	return []string{s.key(tag, id), s.index(tag)}
}

// parseToken returns the tag and the id that a token stands for.
func parseToken(token string) (tag, id string, err error) {
	tag, secret, ok := strings.Cut(token, ".")
	if !ok || tag == "" || len(secret) < 32 || len(token) > 128 || strings.ContainsAny(token, "{}: ") {
		return "", "", ErrNotFound
	}
	return tag, digest(secret, 16), nil
}

// anonymous reports whether the session was created without a user.
func (sess *Session) anonymous() bool { return strings.HasPrefix(sess.tag, "anon-") }

// Create starts a session of a user. "" is a user who is not logged in, for whom there is no cap. evicted
// are the ids of the sessions that the cap has ended. If the request has a session already, use Login.
func (s *Sessions) Create(ctx context.Context, user string, fields map[string]string) (sess *Session, evicted []string, err error) {
	return s.create(ctx, user, fields, nil)
}

// create starts a session. If replaced is not nil, the same call ends that session of the user.
func (s *Sessions) create(ctx context.Context, user string, fields map[string]string, replaced *Session) (*Session, []string, error) {
	tag, secret := userTag(user), newSecret()
	id, limit := digest(secret, 16), s.o.Max
	if user == "" {
		limit = 0
	}
	function, keys := "sess_create", s.keys(tag, id)
	args := []any{id, ms(s.o.Idle), ms(s.o.Absolute), limit, string(s.o.Policy)}
	if replaced != nil {
		function, keys, args = "sess_replace", append(keys, s.key(tag, replaced.ID)), append(args, ms(s.o.Grace))
	}
	for k, v := range fields {
		args = append(args, k, v)
	}
	r, err := s.c.array(ctx, 2, function, keys, args...)
	if err != nil {
		return nil, nil, err
	}
	switch r.int() {
	case 0:
		return nil, nil, fmt.Errorf("create a session: the user has %d: %w", limit, ErrTaken)
	case -1:
		return nil, nil, fmt.Errorf("create a session: its id already exists: %w", ErrTaken)
	}
	sess := &Session{Token: tag + "." + secret, ID: id, Version: r.int(), Fields: map[string]string{},
		TTL: min(s.o.Idle, s.o.Absolute), Deadline: s.o.Absolute, tag: tag}
	maps.Copy(sess.Fields, fields)
	r.int()
	var evicted []string
	for r.more() {
		evicted = append(evicted, r.str())
	}
	return sess, evicted, r.err
}

// Get reads a session and counts as a use of it. It returns ErrNotFound if there is none, or if it has ended.
func (s *Sessions) Get(ctx context.Context, token string) (*Session, error) {
	return s.get(ctx, token, 1)
}

// Peek reads a session without using it.
func (s *Sessions) Peek(ctx context.Context, token string) (*Session, error) {
	return s.get(ctx, token, 0)
}

// errSuperseded is an ErrNotFound: a login replaced the token a moment ago, so its holder is about to get a new one.
var errSuperseded = fmt.Errorf("%w", ErrNotFound)

func (s *Sessions) get(ctx context.Context, token string, touch int) (*Session, error) {
	sess, err := s.find(ctx, token, touch)
	if err == errSuperseded {
		err = ErrNotFound // callers may compare with ==
	}
	return sess, err
}

func (s *Sessions) find(ctx context.Context, token string, touch int) (*Session, error) {
	tag, id, err := parseToken(token)
	if err != nil {
		return nil, err
	}
	for range 3 { // a session that was rotated a moment ago is found by its old token
		r, err := s.c.array(ctx, 2, "sess_read", s.keys(tag, id), touch, ms(s.o.Idle), ms(s.o.Absolute))
		if err != nil {
			return nil, err
		}
		sess := &Session{Token: token, ID: id, Version: r.int(), TTL: r.ms(), Fields: map[string]string{}, tag: tag}
		r.ms()
		sess.Deadline = r.ms()
		for r.more() {
			name := r.str()
			sess.Fields[name] = r.str()
		}
		if sess.Version == 0 {
			if id, token = sess.Fields["_to"], ""; id == "-" {
				return nil, errSuperseded
			}
			continue
		}
		return sess, r.err
	}
	return nil, ErrNotFound
}

// Touch counts as a use of a session, and returns how long it lasts now. If idle > 0, that is its idle time from
// now on, whatever the store's Idle is. Touch returns ErrNotFound if the session has ended, and never brings it back.
func (s *Sessions) Touch(ctx context.Context, token string, idle time.Duration) (time.Duration, error) {
	sess, err := s.Get(ctx, token) // applies the store's durations
	if err != nil {
		return 0, err
	}
	if idle == 0 {
		return sess.TTL, nil
	}
	r, err := s.c.array(ctx, 2, "sess_touch", s.keys(sess.tag, sess.ID), ms(idle))
	if err != nil {
		return 0, err
	}
	if r.int() == 0 {
		return 0, ErrNotFound
	}
	return r.ms(), r.err
}

// Update sets and deletes fields if the session still has the version that was read. It returns ErrConflict
// if it has another version, and ErrNotFound if it has ended. It updates sess, too.
func (s *Sessions) Update(ctx context.Context, sess *Session, set map[string]string, remove ...string) error {
	args := []any{sess.Version, 0, len(set)}
	for k, v := range set {
		args = append(args, k, v)
	}
	args = append(args, len(remove))
	for _, k := range remove {
		args = append(args, k)
	}
	r, err := s.c.array(ctx, 2, "sess_update", s.keys(sess.tag, sess.ID), args...)
	if err != nil {
		return err
	}
	switch state := r.int(); {
	case state < 0:
		return ErrNotFound
	case state == 0:
		return fmt.Errorf("update session of version %d: %w", sess.Version, ErrConflict)
	}
	sess.Version = r.int()
	maps.Copy(sess.Fields, set)
	for _, k := range remove {
		delete(sess.Fields, k)
	}
	return r.err
}

// Rotate gives the session a new token. It is not for a login or any other gain of permissions, because the old
// token of a user's session finds it for the grace time: use Login. Rotate returns ErrNotFound if the session has
// ended, or was found by an old token.
func (s *Sessions) Rotate(ctx context.Context, sess *Session) error {
	if sess.Token == "" {
		return ErrNotFound
	}
	grace := s.o.Grace
	if sess.anonymous() {
		grace = 0 // an attacker may have planted the token
	}
	secret := newSecret()
	id := digest(secret, 16)
	r, err := s.c.array(ctx, 2, "sess_rotate", []string{s.key(sess.tag, sess.ID), s.key(sess.tag, id),
		s.index(sess.tag)}, sess.ID, id, ms(grace))
	if err != nil {
		return err
	}
	if r.int() != 1 {
		return ErrNotFound
	}
	sess.ID, sess.Token, sess.Version = id, sess.tag+"."+secret, r.int()
	return r.err
}

// Login starts a session of the user under a new token, and ends sess (nil = none) at once. The fields of sess are
// carried over if it is anonymous or the same user's. If the cap refuses the login, sess stays.
func (s *Sessions) Login(ctx context.Context, sess *Session, user string) (*Session, []string, error) {
	return s.login(ctx, sess, user, sess.fieldsFor(user))
}

// fieldsFor returns a copy of the fields that a login of the user may inherit.
func (sess *Session) fieldsFor(user string) map[string]string {
	fields := map[string]string{}
	if sess != nil && (sess.anonymous() || sess.tag == userTag(user)) {
		maps.Copy(fields, sess.Fields)
	}
	return fields
}

func (s *Sessions) login(ctx context.Context, old *Session, user string, fields map[string]string) (*Session, []string, error) {
	if old == nil || old.tag == userTag(user) {
		return s.create(ctx, user, fields, old)
	}
	fresh, evicted, err := s.create(ctx, user, fields, nil)
	if err == nil { // the old session is in another slot
		_, err = s.c.Call(ctx, "sess_retire", s.keys(old.tag, old.ID), ms(s.o.Grace))
	}
	return fresh, evicted, err
}

// Destroy ends a session. It is no error if the session has ended already.
func (s *Sessions) Destroy(ctx context.Context, sess *Session) error {
	_, err := s.c.Call(ctx, "sess_destroy", s.keys(sess.tag, sess.ID))
	return err
}

// DestroyAll ends all sessions of a user except keep (nil = none) and returns how many.
func (s *Sessions) DestroyAll(ctx context.Context, user string, keep *Session) (int64, error) {
	id, total := "", int64(0)
	if keep != nil {
		id = keep.ID
	}
	for {
		r, err := s.c.array(ctx, 1, "sess_destroy_all", []string{s.index(userTag(user))}, id)
		if err != nil {
			return total, err
		}
		n := r.int()
		if total += n; n < 1000 {
			return total, r.err
		}
	}
}

// Device is one session of a user as List shows it.
type Device struct {
	ID               string
	Expires, Created time.Time
}

// List returns up to 1000 sessions of a user. The last to expire comes first, which is mostly the one last used.
func (s *Sessions) List(ctx context.Context, user string) ([]Device, error) {
	r, err := s.c.array(ctx, 0, "sess_list", []string{s.index(userTag(user))}, 1000)
	if err != nil {
		return nil, err
	}
	list := r.devices()
	return list, r.err
}

// Inspect returns n (up to 1000) sessions of a user from offset on, in the order of List, and the number of all. Unlike List
// it does not write, so it needs only read permissions.
func (s *Sessions) Inspect(ctx context.Context, user string, offset, n int) ([]Device, int64, error) {
	r, err := s.c.array(ctx, 1, "sess_inspect", []string{s.index(userTag(user))}, offset, n)
	if err != nil {
		return nil, 0, err
	}
	total, list := r.int(), r.devices()
	return list, total, r.err
}

func (r *reply) devices() (list []Device) {
	for r.more() && r.err == nil {
		list = append(list, Device{ID: r.str(), Expires: time.UnixMilli(r.int()), Created: time.UnixMilli(r.int())})
	}
	return list
}

// Count returns how many sessions a user has.
func (s *Sessions) Count(ctx context.Context, user string) (int64, error) {
	return s.c.integer(ctx, "sess_count", []string{s.index(userTag(user))})
}

// PutFlash leaves a value for the next request to take.
func (s *Sessions) PutFlash(ctx context.Context, sess *Session, name, value string) error {
	n, err := s.c.integer(ctx, "sess_flash_put", s.keys(sess.tag, sess.ID), name, value)
	if err == nil && n == 0 {
		err = ErrNotFound
	}
	return err
}

// PopFlash removes a value and returns it, or ErrNotFound if there is none.
func (s *Sessions) PopFlash(ctx context.Context, sess *Session, name string) (string, error) {
	v, err := s.c.Call(ctx, "sess_flash_pop", s.keys(sess.tag, sess.ID), name)
	if err != nil {
		return "", err
	}
	value, ok := v.(string)
	if !ok {
		return "", ErrNotFound
	}
	return value, nil
}
