package bucket

// A bucket in S3. The client has static credentials, a fixed region and no proxy, and talks to no host but the endpoint.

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
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	answerTime = 15 * time.Second // for a connection, and for the head of a response
	slowestPut = 128 << 10        // bytes a second
	readTime   = 30 * time.Minute // for an object or a listing
)

// ErrIncomplete is wrapped by the error about a missing option.
var ErrIncomplete = errors.New("an s3:// URL needs")

type s3 struct {
	client         minio.Core
	bucket, prefix string
	secrets        []string
}

func openS3(u *url.URL, o Options) (Bucket, error) {
	endpoint, err := parseURL(o.Endpoint)
	switch {
	case err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" || len(endpoint.Path) > 1:
		return nil, fmt.Errorf("%w archive-s3-endpoint, like https://s3.eu-west-1.amazonaws.com", ErrIncomplete)
	case o.AccessKey == "" || o.SecretKey == "":
		return nil, fmt.Errorf("%w archive-s3-access-key and archive-s3-secret-key", ErrIncomplete)
	case s3utils.CheckValidBucketName(u.Host) != nil:
		return nil, errors.New("the URL has an invalid bucket name")
	}
	transport := &http.Transport{DialContext: (&net.Dialer{Timeout: answerTime}).DialContext, TLSHandshakeTimeout: answerTime,
		ResponseHeaderTimeout: answerTime, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 16, DisableCompression: true}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds:     credentials.NewStaticV4(o.AccessKey, o.SecretKey, ""),
		Region:    cmp.Or(o.Region, "us-east-1"), // without one the library would discover it
		Transport: oneHost{endpoint.Hostname(), transport},
		Secure:    endpoint.Scheme == "https", BucketLookup: minio.BucketLookupPath, MaxRetries: 3,
	})
	if err != nil {
		return nil, fmt.Errorf("archive-s3-endpoint: %w", err)
	}
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return &s3{minio.Core{Client: client}, u.Host, strings.Trim(u.Path, "/"),
		[]string{o.SecretKey, o.AccessKey}}, nil
}

// oneHost refuses requests to other hosts. The library replaces an Amazon endpoint with that of the region.
type oneHost struct {
	name string
	next http.RoundTripper
}

func (h oneHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.EqualFold(r.URL.Hostname(), h.name) {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, fmt.Errorf("archive-s3-endpoint is %s, but archive-s3-region has the endpoint %s", h.name, r.URL.Hostname())
	}
	return h.next.RoundTrip(r)
}

// describe does not wrap err, because a server may quote the credentials in it.
func (s *s3) describe(what, name string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return fmt.Errorf("%s %s: %w", what, name, fs.ErrNotExist)
	}
	return fmt.Errorf("%s %s: %s", what, name, s.redact(err))
}

// redact hides the credentials. A short one may be a part of any text, so it is hidden only as a word in a server's answer.
func (s *s3) redact(err error) string {
	const short = 8
	text := err.Error()
	for _, secret := range s.secrets {
		if len(secret) >= short {
			text = strings.ReplaceAll(text, secret, "(redacted)")
		} else if errors.As(err, new(minio.ErrorResponse)) {
			word := regexp.MustCompile(`(^|\W)` + regexp.QuoteMeta(strings.ToValidUTF8(secret, "?")) + `($|\W)`)
			for range 2 { // neighbours share the character between them
				text = word.ReplaceAllString(text, "${1}(redacted)${2}")
			}
		}
	}
	return text
}

func (s *s3) key(name string) string { return path.Join(s.prefix, name) }

func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, 2*answerTime+time.Duration(len(data)/slowestPut)*time.Second)
	defer cancel()
	signed, locked := sha256.Sum256(data), md5.Sum(data) // a bucket with Object Lock requires the MD5
	_, err := s.client.PutObject(ctx, s.bucket, s.key(name), bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(locked[:]), hex.EncodeToString(signed[:]), minio.PutObjectOptions{DisableContentSha256: true})
	return s.describe("put", name, err)
}

func (s *s3) Get(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	body, _, _, err := s.client.GetObject(ctx, s.bucket, s.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, s.describe("get", name, err)
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	return data, s.describe("get", name, err)
}

func (s *s3) List(ctx context.Context, dir, after string) (names []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	o := minio.ListObjectsOptions{Prefix: s.key(dir) + "/"}
	if after != "" {
		o.StartAfter = o.Prefix + after
	}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, o) {
		if object.Err != nil {
			return nil, s.describe("list", dir, object.Err)
		}
		if name := strings.TrimPrefix(object.Key, o.Prefix); name > after && !strings.HasSuffix(name, "/") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, s.describe("list", dir, ctx.Err()) // the iterator may end silently
}

func (s *s3) Delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*answerTime)
	defer cancel()
	return s.describe("delete", name, s.client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{}))
}
