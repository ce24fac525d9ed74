package config

// cluster declares the parameters of a server that is a member of a cluster.
func cluster(v *Values) []Parameter {
	return []Parameter{
		{Name: "cluster-secret", Default: "", Value: Text{&v.ClusterSecret}, Mode: Immutable,
			Summary: "What the nodes of a cluster prove to each other to know, the same for all. Without it they use requirepass."},
		{Name: "cluster-legacy-handshake", PerNode: true, Default: "yes", Value: Bool{&v.ClusterLegacyHandshake}, Mode: Immutable,
			Summary: "Allows connections with nodes of evald 0.1, which lack the TLS handshake. Set it to no once all are upgraded."},
		{Name: "cluster-reads", Default: "lease", Value: Enum{&v.ClusterReads, []string{"lease", "quorum"}},
			Summary: "How a read is known to be the newest: the leader holds a lease, or a majority confirms every turn. " +
				"With quorum that holds for reads on followers, too."},
		{Name: "cluster-redirect", Default: "auto", Value: Enum{&v.ClusterRedirect, []string{"auto", "always", "never"}},
			Summary: "Which clients a follower sends to the leader by MOVED: those that know clusters, all, or none. " +
				"It relays the others."},
		{Name: "replica-max-lag", Default: "1000", Value: Int{To: &v.ReplicaMaxLag, Min: 1, Max: maxInt32},
			Summary: "Milliseconds after which a follower that is behind the leader, or has not heard it, refuses reads."},
		{Name: "sentinel-master-names", Default: "mymaster", Value: List{To: &v.SentinelMasterNames},
			Summary: "The names that SENTINEL MASTERS lists, for clients that look their master up there, as redis-py does."},
		{Name: "sentinel-port", Default: "-1", Value: Int{To: &v.SentinelPort, Min: -1, Max: 65535}, Mode: Immutable,
			Summary: "The port for clients that ask a Sentinel who leads; -1 for port + 20000, 0 for none."},
	}
}
