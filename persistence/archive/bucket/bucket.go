// Package bucket stores named objects in a directory or in S3.
package bucket

import (
	"context"
	"errors"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"time"
)

// A Bucket holds objects whose names are paths with slashes. Any goroutine may use it. No error contains a credential.
type Bucket interface {
	// Put stores an object durably. Readers see all of it or nothing.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object. The error matches fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the base names of the objects in dir that sort after the given one, in order.
	List(ctx context.Context, dir, after string) ([]string, error)
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, name string) error
}

// Options say where a bucket is. All but URL are for S3.
type Options struct {
	URL              string // file:///path or s3://bucket/prefix
	Endpoint, Region string
	Addressing       string // path or virtual
	SSE, KMSKeyID    string // server-side encryption: AES256 or aws:kms

	// Exactly one of these three kinds of credentials is needed.
	AccessKey, SecretKey, SessionToken string
	CredentialsFile, Profile           string
	TokenFile, RoleARN, STSEndpoint    string

	// Warn, if set, is told why the previous credentials stay in use. Any goroutine may call it.
	Warn func(error)

	// Tests replace these.
	dial      func(ctx context.Context, network, addr string) (net.Conn, error)
	stallTime time.Duration
}

// Configure returns the options for a URL. parameter returns the value of a server parameter such as archive-s3-region, or "".
func Configure(location string, parameter func(name string) string) Options {
	s3 := func(name string) string { return parameter("archive-s3-" + name) }
	return Options{URL: location, Endpoint: s3("endpoint"), Region: s3("region"), Addressing: s3("addressing"),
		SSE: s3("sse"), KMSKeyID: s3("sse-kms-key-id"),
		AccessKey: s3("access-key"), SecretKey: s3("secret-key"), SessionToken: s3("session-token"),
		CredentialsFile: s3("credentials-file"), Profile: s3("profile"),
		TokenFile: s3("web-identity-token-file"), RoleARN: s3("role-arn"), STSEndpoint: s3("sts-endpoint")}
}

// IsURL reports whether a location is meant as a URL, and not as a path.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// Open checks the options. It touches neither the disk nor the network.
func Open(o Options) (Bucket, error) {
	u, err := parseURL(o.URL)
	switch {
	case err != nil:
		return nil, err
	case u.Scheme == "file" && u.Host == "" && filepath.IsAbs(u.Path):
		return &directory{root: filepath.Clean(u.Path)}, nil
	case u.Scheme == "s3" && u.Host != "":
		return openS3(u, o)
	}
	return nil, errors.New("the URL must be like file:///absolute/path or s3://bucket/prefix")
}

// parseURL does not quote the text in its errors, because it may contain a secret.
func parseURL(text string) (*url.URL, error) {
	if strings.ContainsAny(text, "@?#") {
		return nil, errors.New("the URL must not contain credentials, a query or a fragment")
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("the URL is malformed")
	}
	return u, nil
}
