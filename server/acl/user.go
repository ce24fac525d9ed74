// Package acl decides what each user may do: which commands, with which keys and channels. It also reads
// and prints the rules that say so, as ACL SETUSER and an aclfile have them.
package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"maps"
	"slices"
)

// User is one user: who may log in, and what the selectors allow. A call is allowed if one selector allows
// all of it.
type User struct {
	Name      string
	flags     flags
	passwords []string    // SHA-256, hex
	selectors []*Selector // the first one is the root, which the rules outside parentheses change
}

// flags are the states of a user.
type flags uint8

const (
	enabled flags = 1 << iota
	noPass
	skipSanitize
	sanitize
)

func (u *User) has(f flags) bool { return u.flags&f != 0 }

// NoPass reports whether the user has the flag nopass: any password is right.
func (u *User) NoPass() bool { return u.has(noPass) }

// Open reports whether a client can be this user without AUTH.
func (u *User) Open() bool { return u.has(enabled) && u.has(noPass) }

// Enabled reports whether the user may log in.
func (u *User) Enabled() bool { return u.has(enabled) }

// Accepts reports whether the user may log in with this password. The time it takes does
// not depend on the password.
func (u *User) Accepts(password []byte) bool {
	sum := sha256.Sum256(password)
	text := hex.EncodeToString(sum[:])
	found := 0
	for _, p := range u.passwords {
		found |= subtle.ConstantTimeCompare([]byte(p), []byte(text))
	}
	return u.has(enabled) && (u.has(noPass) || found == 1)
}

// SetPassword gives the user this password and no other. With an empty one, the user needs none.
func (u *User) SetPassword(password string) {
	u.passwords, u.flags = nil, u.flags|noPass
	if password != "" {
		u.addPassword(hashOf(password), nil)
	}
}

func (u *User) addPassword(hash string, ps positions) {
	ps.add(&u.passwords, hash)
	u.flags &^= noPass
}

func hashOf(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// Passwords returns the SHA-256 of each password, in hex.
func (u *User) Passwords() []string { return u.passwords }

// Root returns the selector that the rules outside parentheses change.
func (u *User) Root() *Selector { return u.selectors[0] }

// Selectors returns the selectors that were added in parentheses.
func (u *User) Selectors() []*Selector { return u.selectors[1:] }

// Clone returns a copy that can be changed by itself.
func (u *User) Clone() *User {
	c := &User{Name: u.Name, flags: u.flags, passwords: slices.Clone(u.passwords)}
	for _, sel := range u.selectors {
		c.selectors = append(c.selectors, sel.clone())
	}
	return c
}

// Users are all users, by name.
type Users map[string]*User

// Names returns the names in order.
func (us Users) Names() []string { return slices.Sorted(maps.Keys(us)) }

// Put adds a user. If one of that name exists, it takes the new rights, but its pointer stays valid:
// connections hold it.
func (us Users) Put(u *User) {
	if old := us[u.Name]; old != nil {
		*old = *u
	} else {
		us[u.Name] = u
	}
}

// Replace puts all users of next and removes every other one. It returns those that it removed.
func (us Users) Replace(next Users) (removed []*User) {
	for _, name := range us.Names() {
		if next[name] == nil {
			removed = append(removed, us[name])
			delete(us, name)
		}
	}
	for _, u := range next {
		us.Put(u)
	}
	return removed
}
