package migrate

// A probe is a command with an invalid argument. It changes nothing, and its error tells whether the server has the command
// and lets this login run it. The links use the same logins.

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/cluster/remote"
)

const invalidWord = "evald-preflight"

var forbidden = regexp.MustCompile(`(?i)NOPERM|unknown (sub)?command|not (allowed|supported)|unsupported|disabled|restricted`)

// checkPermissions probes what the remaining steps need. Without --cutover, what only the cutover needs is a risk.
func (r *report) checkPermissions(up bool) error {
	single := r.anyShard == nil
	for _, need := range []struct {
		server       *Server
		name, prefix string // of the probe, before invalidWord
		now, cutover bool
	}{
		{r.From, "PSYNC", "PSYNC ?", !up, false},
		{r.From, "REPLCONF", "REPLCONF", !up, false},
		{r.From, "CLIENT PAUSE", "CLIENT PAUSE", !r.NoVerify, !single},
		{r.From, "CONFIG SET", "CONFIG SET " + invalidWord, false, true},
		{r.From, "FAILOVER", "FAILOVER TIMEOUT", false, single},
		{r.From, "CLIENT LIST", "CLIENT LIST TYPE", false, !single},
		{r.From, "CLIENT KILL", "CLIENT KILL ID", false, !single},
		{r.To, "REPLICAOF", "REPLICAOF " + invalidWord, !up, !single},
		{r.To, "CONFIG SET", "CONFIG SET " + invalidWord, !up, single},
		{r.To, "PSYNC", "PSYNC ?", false, single},
		{r.To, "REPLCONF", "REPLCONF", false, single},
	} {
		if !need.now && !need.cutover {
			continue
		}
		err := need.server.run(append(strings.Fields(need.prefix), invalidWord)...)
		const format = "%s forbids %s, which %s needs: allow it, or stop the writers and use evald import --from (%.160v)"
		switch {
		case err != nil && !remote.Refused(err):
			return err
		case err == nil || !forbidden.MatchString(err.Error()):
		case need.now:
			r.problem(true, format, need.server.Addr, need.name, "the copy", err)
		case r.Cutover:
			r.problem(true, format, need.server.Addr, need.name, "the cutover", err)
		default:
			r.risk(riskPermissions, true, format, need.server.Addr, need.name, "the cutover", err)
		}
	}
	return nil
}

// checkUsers offers the target each user that copyUsers would create. ACL SETUSER applies all rules or none, and names
// the first that it refuses.
func (r *report) checkUsers() error {
	from, err := r.From.users()
	to, failed := r.To.users()
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if to[name] != nil {
			continue
		}
		err := r.To.run(slices.Concat([]string{"ACL", "SETUSER", name}, from[name], []string{invalidWord})...)
		if err != nil && !remote.Refused(err) {
			return err
		}
		r.problem(err != nil && !strings.Contains(err.Error(), "'"+invalidWord+"'"),
			"user %q cannot be copied: create it on the target with rules that it supports (%v)", name, err)
	}
	return nil
}
