package config

// cluster declares the parameters of a server that is a member of a cluster.
func cluster(v *Values) []Parameter {
	return []Parameter{
		{Name: "cluster-secret", Default: "", Value: Text{&v.ClusterSecret}, Mode: Immutable, Secret: true,
			Summary: "The shared secret with which cluster nodes authenticate each other. Defaults to requirepass. Hidden from CONFIG GET."},
		{Name: "cluster-secret-alternate", PerNode: true, Value: Text{&v.ClusterSecretAlternate}, Mode: Immutable, Secret: true,
			Summary: "A second secret, for a rotation: accepted too, and tried if a node refuses cluster-secret. Hidden from CONFIG GET."},
		{Name: "cluster-port", Default: "0", Value: Int{To: &v.ClusterPort, Max: 65535}, Mode: Immutable,
			Summary: "With --cluster or --shards: the port for other nodes; 0 for the one in --cluster, or else port + 10000."},
		{Name: "cluster-announce-ip", PerNode: true, Default: "", Value: hostName{Text{&v.ClusterAnnounceIP}},
			Summary: "With --shards and without --cluster: the address or name at which clients and other machines reach this one."},
		{Name: "cluster-reads", Default: "lease", Value: Enum{&v.ClusterReads, []string{"lease", "quorum"}},
			Summary: "How reads are kept linearizable: by a leader lease, or by a quorum check per batch. quorum also covers " +
				"follower reads."},
		{Name: "cluster-client-mode", Default: "auto", Value: Enum{&v.ClusterClientMode, []string{"auto", "standalone", "sentinel", "cluster"}},
			Summary: "What clients of a Raft group see: one server at every address, a primary with replicas and Sentinels, or a Redis " +
				"Cluster. auto serves all three kinds of client, but misleads some drivers."},
		{Name: "cluster-redirect", Default: "auto", Value: Enum{&v.ClusterRedirect, []string{"auto", "always", "never"}},
			Summary: "Which clients a follower redirects with MOVED: cluster-aware ones, all or none. Others are proxied to the leader. " +
				"It applies while cluster-client-mode is auto."},
		{Name: "cluster-election-timeout", Default: "500", Value: Int{To: &v.ElectionTimeout, Min: 500, Max: 60_000},
			Summary: "Milliseconds without the leader after which a follower may start an election. Four round trips are added."},
		{Name: "cluster-snapshot-rate", Default: "67108864", Value: Int{To: &v.SnapshotRate, Unit: Bytes},
			Summary: "Bytes per second at which a node sends snapshots to new or lagging nodes, in total; 0 for no limit."},
		{Name: "cluster-vote", PerNode: true, Default: "yes", Value: Bool{&v.ClusterVote}, Mode: Immutable,
			Summary: "With no, this node gives up its vote as soon as another can lead. It still replicates and serves reads."},
		{Name: "replica-priority", Alias: "slave-priority", PerNode: true, Default: "100", Value: Int{To: &v.ReplicaPriority, Max: maxInt32},
			Summary: "In a cluster, leadership moves to the ready node with the lowest priority. One with 0 leads only if no other can."},
		{Name: "replica-max-lag", Default: "1000", Value: Int{To: &v.ReplicaMaxLag, Min: 1, Max: maxInt32},
			Summary: "Milliseconds of lag or lost leader contact after which a follower refuses reads."},
		{Name: "sentinel-master-names", Default: "mymaster", Value: List{To: &v.SentinelMasterNames},
			Summary: "The master names that SENTINEL MASTERS lists, for clients such as redis-py that look them up."},
		{Name: "sentinel-port", Default: "-1", Value: Int{To: &v.SentinelPort, Min: -1, Max: 65535}, Mode: Immutable,
			Summary: "The port for Sentinel clients; -1 for port + 20000, 0 for none."},
	}
}

// hostName is a host, or nothing. Redirects and CLUSTER NODES show it as it is.
type hostName struct{ Text }

// Set implements Value.
func (v hostName) Set(text string) error {
	if text != "" && !ValidHost(text) {
		return Error("want a host name or an IP address")
	}
	return v.Text.Set(text)
}
