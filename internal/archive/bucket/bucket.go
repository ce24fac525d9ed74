// Package bucket stores named objects in a directory or in S3.
package bucket

import (
	"context"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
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
	URL                  string // file:///path or s3://bucket/prefix
	Endpoint, Region     string
	AccessKey, SecretKey string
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
