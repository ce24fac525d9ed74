package config

// Archive has the parameters of continuous archiving.
type Archive struct {
	URL, Endpoint, Region string
	AccessKey, SecretKey  string
	Interval, Retention   int // s
	BufferSize            int

	SessionToken                    string
	CredentialsFile, Profile        string
	TokenFile, RoleARN, STSEndpoint string // web identity
	SSE, KMSKeyID                   string // server-side encryption
	Addressing                      string
}

// archiving declares them. No client may change one: the URL decides who gets all data, and the retention what is deleted.
// So they are never stored either, and a restored directory does not inherit them.
func archiving(v *Archive) []Parameter {
	list := []Parameter{
		{Name: "archive-url", Value: Text{&v.URL},
			Summary: "Where checkpoints and commits are archived: file:///path or s3://bucket/prefix; empty for nowhere."},
		{Name: "archive-checkpoint-interval", Default: "21600", Value: Int{To: &v.Interval, Min: 1, Max: maxInt32},
			Summary: "Seconds between two checkpoints in the archive."},
		{Name: "archive-retention", Default: "604800", Value: Int{To: &v.Retention, Max: maxInt32},
			Summary: "Seconds for which every instant stays restorable; 0 prunes nothing."},
		{Name: "archive-buffer-size", Default: "64mb", Value: Int{To: &v.BufferSize, Min: 1 << 20, Unit: Bytes},
			Summary: "Memory for commits that wait for the archive. If it overflows, the archive has a gap."},
		{Name: "archive-s3-endpoint", Value: Text{&v.Endpoint},
			Summary: "The S3 server, such as https://s3.eu-west-1.amazonaws.com. No proxy is used and no redirect followed."},
		{Name: "archive-s3-region", Default: "us-east-1", Value: Text{&v.Region}, Summary: "The region of the S3 bucket."},
		{Name: "archive-s3-access-key", Value: Text{&v.AccessKey}, Secret: true, Summary: "The S3 access key id. Hidden from CONFIG GET."},
		{Name: "archive-s3-secret-key", Value: Text{&v.SecretKey}, Secret: true, Summary: "The S3 secret key. Hidden from CONFIG GET."},
		{Name: "archive-s3-session-token", Value: Text{&v.SessionToken}, Secret: true,
			Summary: "The session token of temporary S3 keys. Hidden from CONFIG GET."},
		{Name: "archive-s3-credentials-file", Value: Text{&v.CredentialsFile},
			Summary: "An AWS shared credentials file with the S3 keys. A change takes effect without a restart."},
		{Name: "archive-s3-profile", Value: Text{&v.Profile}, Summary: "The profile in archive-s3-credentials-file; empty for default."},
		{Name: "archive-s3-web-identity-token-file", Value: Text{&v.TokenFile},
			Summary: "A file with an OpenID Connect token, which STS exchanges for temporary S3 keys."},
		{Name: "archive-s3-role-arn", Value: Text{&v.RoleARN}, Summary: "The role to assume with the web identity token."},
		{Name: "archive-s3-sts-endpoint", Value: Text{&v.STSEndpoint},
			Summary: "The STS server for web identity, such as https://sts.eu-west-1.amazonaws.com."},
		{Name: "archive-s3-sse", Value: Text{&v.SSE},
			Summary: "Server-side encryption of uploads: AES256 or aws:kms; empty for the bucket's default."},
		{Name: "archive-s3-sse-kms-key-id", Value: Text{&v.KMSKeyID}, Summary: "The KMS key for aws:kms; empty for the service's default."},
		{Name: "archive-s3-addressing", Default: "path", Value: Enum{To: &v.Addressing, Words: []string{"path", "virtual"}},
			Summary: "Whether requests go to endpoint/bucket (path) or to bucket.endpoint (virtual)."},
	}
	for i := range list {
		p := &list[i]
		p.PerNode, p.Mode, p.Summary = true, Immutable, p.Summary+" An extension."
	}
	return list
}
