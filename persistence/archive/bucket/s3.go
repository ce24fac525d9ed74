package bucket

// A bucket in S3. The client has a fixed region and no proxy, follows no redirect, and talks to no host but the endpoint.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	attempts = 3                // of one call
	callTime = 30 * time.Minute // ends a call that advances too slowly to finish, but never stalls
)

// ErrIncomplete is wrapped by the error about a missing option.
var ErrIncomplete = errors.New("an s3:// URL needs")

type s3 struct {
	host, bucket, prefix string
	options              minio.Options // without credentials
	encryption           encrypt.ServerSide
	source               source
	warn                 func(error)
	// newest has the source's current keys. accepted has the last keys with which a request succeeded.
	newest, accepted atomic.Pointer[session]
}

// A session is a client with one set of keys. All sessions share the connections.
type session struct {
	keys
	client minio.Core
	warned atomic.Bool
}

func isHTTP(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

func openS3(u *url.URL, o Options) (Bucket, error) {
	endpoint, err := parseURL(o.Endpoint)
	if err != nil || !isHTTP(endpoint) || len(endpoint.Path) > 1 {
		return nil, fmt.Errorf("%w archive-s3-endpoint, like https://s3.eu-west-1.amazonaws.com", ErrIncomplete)
	}
	if o.Warn == nil {
		o.Warn = func(error) {}
	}
	s := &s3{host: endpoint.Host, bucket: u.Host, prefix: strings.Trim(u.Path, "/"), warn: o.Warn}
	if s.source, err = newSource(o); err != nil {
		return nil, err
	}
	if s3utils.CheckValidBucketName(s.bucket) != nil {
		return nil, errors.New("the URL has an invalid bucket name")
	}
	if s.encryption, err = encryption(o); err != nil {
		return nil, err
	}
	host, lookup := endpoint.Hostname(), minio.BucketLookupPath
	switch strings.ToLower(o.Addressing) {
	case "", "path":
	case "virtual":
		if net.ParseIP(host) != nil {
			return nil, errors.New("archive-s3-addressing virtual needs a host name in archive-s3-endpoint, not an IP address")
		}
		host, lookup = s.bucket+"."+host, minio.BucketLookupDNS
	default:
		return nil, errors.New("archive-s3-addressing must be path or virtual")
	}
	s.options = minio.Options{
		Region:    cmp.Or(o.Region, "us-east-1"), // without one the library would discover it
		Transport: newTransport(host, o), Secure: endpoint.Scheme == "https", BucketLookup: lookup, MaxRetries: 1,
	}
	if _, err := s.sessionFor(keys{}); err != nil {
		return nil, err
	}
	return s, nil
}

func encryption(o Options) (encrypt.ServerSide, error) {
	switch {
	case strings.EqualFold(o.SSE, "aws:kms"):
		return encrypt.NewSSEKMS(o.KMSKeyID, nil)
	case o.SSE != "" && !strings.EqualFold(o.SSE, "AES256"):
		return nil, errors.New("archive-s3-sse must be AES256, aws:kms or empty")
	case o.KMSKeyID != "":
		return nil, errors.New("archive-s3-sse-kms-key-id needs archive-s3-sse aws:kms")
	case o.SSE != "":
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

func (s *s3) sessionFor(k keys) (*session, error) {
	if newest := s.newest.Load(); newest != nil && newest.keys == k {
		return newest, nil
	}
	o := s.options
	o.Creds = credentials.NewStaticV4(k.access, k.secret, k.token)
	client, err := minio.New(s.host, &o)
	if err != nil {
		return nil, fmt.Errorf("archive-s3-endpoint: %w", err)
	}
	client.SetS3EnableDualstack(strings.Contains(s.host, ".dualstack."))
	created := &session{keys: k, client: minio.Core{Client: client}}
	s.newest.Store(created)
	return created, nil
}

type request func(ctx context.Context, client minio.Core) error

// call repeats a request after a quick temporary failure. A stall has taken long enough for the caller to hear of it.
// There is no pause here, because the library pauses for a random time of up to 200 ms before it returns such a failure.
func (s *s3) call(ctx context.Context, what, name string, r request) (err error) {
	limited, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	for range attempts {
		if err = s.attempt(limited, r); err == nil {
			return nil
		}
		if !errors.Is(err, ErrTemporary) || errors.Is(err, errStalled) || limited.Err() != nil {
			break
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		err = context.Cause(ctx)
	}
	return fmt.Errorf("%s %s: %w", what, name, err)
}

// attempt sends a request with the current keys. If S3 refuses new keys, it falls back on those that worked before: a credentials
// file that is cut short can look complete, and a new key takes some seconds to become valid.
func (s *s3) attempt(ctx context.Context, r request) error {
	k, err := s.source.current(ctx)
	if err != nil {
		return err
	}
	current, err := s.sessionFor(k)
	if err != nil {
		return err
	}
	if err = r(ctx, current.client); err == nil {
		s.accepted.Store(current)
	} else if previous := s.accepted.Load(); isRefusal(err) && previous != nil && previous.keys != k {
		if second := r(ctx, previous.client); !isRefusal(second) {
			if !current.warned.Swap(true) {
				s.warn(fmt.Errorf("S3 refuses the new credentials: %w", current.describe(err)))
			}
			return previous.describe(second)
		}
	}
	return current.describe(err)
}

func (s *session) describe(err error) error {
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return fs.ErrNotExist
	}
	return sanitize(err, s.token, s.secret, s.access)
}

func (s *s3) key(name string) string { return path.Join(s.prefix, name) }

func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	signed, locked := sha256.Sum256(data), md5.Sum(data) // a bucket with Object Lock requires the MD5
	return s.call(ctx, "put", name, func(ctx context.Context, client minio.Core) error {
		_, err := client.PutObject(ctx, s.bucket, s.key(name), bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(locked[:]), hex.EncodeToString(signed[:]),
			minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption})
		return err
	})
}

func (s *s3) Get(ctx context.Context, name string) ([]byte, error) {
	var data []byte
	err := s.call(ctx, "get", name, func(ctx context.Context, client minio.Core) error {
		body, info, _, err := client.GetObject(ctx, s.bucket, s.key(name), minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer body.Close()
		if data, err = io.ReadAll(body); err != nil || info.Size >= 0 {
			return err
		}
		// Without a Content-Length, a truncated body can look complete, and would then be taken for a corrupt object.
		if info, err = client.StatObject(ctx, s.bucket, s.key(name), minio.StatObjectOptions{}); err != nil {
			return err
		}
		if info.Size > int64(len(data)) {
			return temporary{fmt.Errorf("the response is incomplete: it has %d of %d bytes", len(data), info.Size)}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

// List resumes after the last name that it has received, because a listing of many pages would rarely get through in one piece.
// It starts again if the service does not list in order, like S3 Express.
func (s *s3) List(ctx context.Context, dir, after string) ([]string, error) {
	var names []string
	prefix := s.key(dir) + "/"
	for last, ordered := after, true; ; {
		from := last
		err := s.call(ctx, "list", dir, func(ctx context.Context, client minio.Core) error {
			o := minio.ListObjectsOptions{Prefix: prefix}
			if !ordered {
				last = after
			}
			if last != "" {
				o.StartAfter = prefix + last
			}
			for object := range client.ListObjectsIter(ctx, s.bucket, o) {
				if object.Err != nil {
					return object.Err
				}
				if name := strings.TrimPrefix(object.Key, prefix); name > after && !strings.HasSuffix(name, "/") {
					ordered = ordered && name > last
					names, last = append(names, name), name
				}
			}
			return ctx.Err() // the iterator may end silently
		})
		if err == nil {
			slices.Sort(names)
			return slices.Compact(names), nil
		}
		if !errors.Is(err, ErrTemporary) || errors.Is(err, errStalled) || !ordered || last == from {
			return nil, err
		}
	}
}

func (s *s3) Delete(ctx context.Context, name string) error {
	return s.call(ctx, "delete", name, func(ctx context.Context, client minio.Core) error {
		err := client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{})
		if answer := minio.ToErrorResponse(err); answer.StatusCode == http.StatusNotFound && answer.Code != minio.NoSuchBucket {
			return nil // GCS answers so for a missing object
		}
		return err
	})
}
