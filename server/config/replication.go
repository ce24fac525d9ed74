package config

import (
	"net"
	"slices"
	"strconv"
	"strings"
)

// Replication has the parameters of replication from and to Redis.
type Replication struct {
	ReplicaOf           string // "host port", "no one" or empty
	User, Password      string
	BacklogSize         int
	BacklogTTL          int // seconds
	PingPeriod, Timeout int // seconds
	AnnounceIP          string
	AnnouncePort        int
	ReplicaLacks        string // words for rdb.FileWriter.Lacks
	ServeStale, Protect bool
}

func redisReplication(r *Replication) []Parameter {
	return []Parameter{
		{Name: "replicaof", Alias: "slaveof", Default: "", Mode: Immutable, PerNode: true,
			Value:   List{&r.ReplicaOf, func(words []string) error { _, err := PrimaryAddr(words); return err }},
			Summary: "The host and port of a primary to replicate from. It acts once, like the command REPLICAOF."},
		{Name: "masteruser", Alias: "primaryuser", Default: "", Value: Text{&r.User}, Credential: true,
			Summary: "The ACL user on the primary. It needs +psync and +replconf."},
		{Name: "masterauth", Alias: "primaryauth", Default: "", Value: Text{&r.Password}, Credential: true,
			Summary: "The password on the primary."},
		{Name: "repl-backlog-size", Default: "1mb", Value: Int{To: &r.BacklogSize, Min: 1, Unit: Bytes},
			Summary: "How much of the stream is kept for a Redis replica that reconnects."},
		{Name: "repl-backlog-ttl", Default: "3600", Value: Int{To: &r.BacklogTTL},
			Summary: "Seconds without a Redis replica after which the backlog is freed; 0 for never. " +
				"It is freed earlier once no replica could resume."},
		{Name: "repl-ping-replica-period", Alias: "repl-ping-slave-period", Default: "10",
			Value: Int{To: &r.PingPeriod, Min: 1, Max: maxInt32}, Summary: "Seconds between heartbeats to Redis replicas."},
		{Name: "repl-timeout", Default: "60", Value: Int{To: &r.Timeout, Min: 1, Max: maxInt32},
			Summary: "Seconds of silence that end the connection to a primary or a Redis replica."},
		{Name: "repl-replica-lacks", Default: "", Value: List{&r.ReplicaLacks, checkFeatures},
			Summary: "What Redis replicas cannot load, for those that cannot be asked: none, or any of " + features +
				". A full sync that needs it is refused. An extension."},
		{Name: "repl-protect-replicas", Default: "yes", Value: Bool{&r.Protect},
			Summary: "Refuses a full sync by which a primary that has lost its data would empty a replica. An extension."},
		{Name: "replica-announce-ip", Alias: "slave-announce-ip", Default: "", PerNode: true, Value: Text{&r.AnnounceIP},
			Summary: "The address at which the primary reaches this server for FAILOVER, if NAT changes it."},
		{Name: "replica-announce-port", Alias: "slave-announce-port", Default: "0", PerNode: true,
			Value: Int{To: &r.AnnouncePort, Max: 65535}, Summary: "The port that goes with replica-announce-ip."},
		{Name: "replica-serve-stale-data", Alias: "slave-serve-stale-data", Default: "yes", Value: Bool{&r.ServeStale},
			Summary: "With no, reads fail with MASTERDOWN while the link to the primary is down."},
	}
}

const features = "field-ttl xnack json bloom timeseries array vectorset other-modules"

func checkFeatures(words []string) error {
	for _, word := range words {
		if !slices.Contains(strings.Fields(features), word) && !slices.Equal(words, []string{"none"}) {
			return Error("want none, or any of " + features)
		}
	}
	return nil
}

// PrimaryAddr returns the host:port that the arguments of REPLICAOF name, or "" for NO ONE.
func PrimaryAddr(words []string) (string, error) {
	if len(words) == 0 || strings.EqualFold(strings.Join(words, " "), "no one") {
		return "", nil
	}
	if len(words) != 2 {
		return "", Error("want a host and a port, or NO ONE")
	}
	port, err := strconv.ParseUint(words[1], 10, 16)
	if err != nil {
		return "", Error("Invalid master port")
	}
	if !ValidHost(words[0]) {
		return "", Error("Invalid master host")
	}
	return net.JoinHostPort(words[0], strconv.Itoa(int(port))), nil
}

// ValidHost reports whether s has only the characters of host names and IP addresses.
func ValidHost(s string) bool {
	return s != "" && len(s) < 256 && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789.:-_%") == ""
}
