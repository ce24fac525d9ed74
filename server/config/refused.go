package config

// refused declares the parameters that ask for something this server does not do. A start that asks for it ends, and says
// what to do instead.
func refused() []Parameter {
	only := func(value Value, allowed string, instead string) Value {
		return Only{value, []string{allowed}, instead}
	}
	return []Parameter{
		{Name: "cluster-enabled", Default: "no", Mode: Immutable,
			Value: only(Bool{new(bool)}, "no", "start each node with --cluster and the addresses of all instead "+
				"(docs/operate/cluster.md). --shards divides the keys"),
			Summary: "Redis shards the keyspace."},
		{Name: "cluster-legacy-handshake", PerNode: true, Default: "no", Mode: Immutable,
			Value:   only(Bool{new(bool)}, "no", "remove it: nodes always connect by TLS, and a rolling upgrade starts from 0.7.0"),
			Summary: "The handshake of evald 0.1, without TLS."},
		{Name: "oom-score-adj", Default: "no",
			Value: only(Enum{new(string), []string{"no", "yes", "relative", "absolute"}}, "no", "set it where the process is started, "+
				"for example with OOMScoreAdjust= in the systemd unit"),
			Summary: "Redis tells Linux which of its processes to kill first when memory runs out."},
		{Name: "server_cpulist", Alias: "server-cpulist", Default: "", Mode: Immutable,
			Value:   only(Text{new(string)}, "", "set CPU affinity with taskset, or with CPUAffinity= in the systemd unit"),
			Summary: "Redis runs on these CPUs only."},
		{Name: "bind-source-addr", Default: "",
			Value:   only(Text{new(string)}, "", "the routing table determines the source address of outgoing connections"),
			Summary: "Redis connects to other servers from this address."},
		{Name: "locale-collate", Default: "",
			Value:   Only{Text{new(string)}, []string{"", "C", "POSIX"}, "SORT ALPHA compares bytes, as in the C locale"},
			Summary: "The locale for SORT ALPHA."},
		{Name: "hash-seed", Default: "", Mode: Immutable,
			Value:   only(Text{new(string)}, "", "the nodes of a group already share a secret seed, and scan in the same order"),
			Summary: "Valkey scans keys in the same order on every node."},
		{Name: "import-mode", Default: "no",
			Value:   only(Bool{new(bool)}, "no", "move data as docs/operate/migrate.md describes"),
			Summary: "Valkey suspends expiry and eviction for a synchronization tool."},
		{Name: "rdma-port", Default: "0",
			Value:   only(Int{To: new(int), Max: 65535}, "0", "RDMA is not supported: use TCP or a Unix socket"),
			Summary: "Valkey listens for RDMA connections."},
		{Name: "socket-mark-id", Default: "0", Mode: Immutable,
			Value:   only(Int{To: new(int), Max: 1<<32 - 1}, "0", "mark the packets by their port, in the firewall"),
			Summary: "Redis marks its connections for the firewall."},
	}
}

// refusedLine returns why a line of redis.conf that is no parameter cannot be obeyed here, or "".
func refusedLine(name string) string {
	switch name {
	case "sentinel":
		return "Sentinel mode is not supported: cluster nodes answer Sentinel queries, see docs/operate/cluster.md"
	}
	return ""
}
