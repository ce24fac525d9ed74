package bucket

// Temporary credentials from STS, in exchange for an OpenID Connect token in a file.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/evald/evald/internal/textfile"
)

type webIdentity struct {
	tokenFile, role, endpoint string
	client                    *http.Client
	warn                      func(error)
	now                       func() time.Time
	after                     func(time.Duration) <-chan time.Time

	lease    atomic.Pointer[lease]
	renewing chan struct{} // holds an element while a request renews the lease
}

type lease struct {
	keys
	renew, expires time.Time
}

func newWebIdentity(o Options) (source, error) {
	endpoint, err := parseURL(o.STSEndpoint)
	switch {
	case o.TokenFile == "" || o.RoleARN == "":
		return nil, fmt.Errorf("%w archive-s3-web-identity-token-file and archive-s3-role-arn for web identity", ErrIncomplete)
	case err != nil || !isHTTP(endpoint):
		return nil, fmt.Errorf("%w archive-s3-sts-endpoint for web identity, like https://sts.eu-west-1.amazonaws.com", ErrIncomplete)
	}
	client := &http.Client{Transport: stsStatus{newTransport(endpoint.Hostname(), o)}, Timeout: time.Minute}
	w := &webIdentity{tokenFile: o.TokenFile, role: o.RoleARN, endpoint: o.STSEndpoint, client: client, warn: o.Warn, now: time.Now,
		after: time.After, renewing: make(chan struct{}, 1)}
	w.lease.Store(&lease{})
	return w, nil
}

// current renews the keys after 80% of their lifetime. Until they expire, only the renewing request waits for STS, and a failure
// is only a warning.
func (w *webIdentity) current(ctx context.Context) (keys, error) {
	if l := w.lease.Load(); w.now().Before(l.renew) || w.now().Before(l.expires) && len(w.renewing) > 0 {
		return l.keys, nil
	}
	select {
	case w.renewing <- struct{}{}:
		defer func() { <-w.renewing }()
	case <-ctx.Done():
		return keys{}, ctx.Err()
	}
	old := w.lease.Load()
	if w.now().Before(old.renew) {
		return old.keys, nil
	}
	v, err := w.exchange(ctx)
	now := w.now()
	if err == nil {
		k := keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}
		w.lease.Store(&lease{k, now.Add(v.Expiration.Sub(now) / 5 * 4), v.Expiration})
		return k, nil
	}
	err = fmt.Errorf("web identity: %w", err)
	if ctx.Err() != nil || !now.Before(old.expires) {
		return keys{}, err
	}
	w.warn(err)
	w.lease.Store(&lease{old.keys, now.Add(min(30*time.Second, old.expires.Sub(now)/2)), old.expires})
	return old.keys, nil
}

// invalidToken is the answer InvalidIdentityToken. STS also gives it for a good token while it cannot fetch the issuer's keys.
type invalidToken struct{ error }

// exchange tries a token three times, as AWS's SDK does, with pauses of up to 2 s and 4 s. After that the refusal is permanent, so
// that a wrong token fails soon. The callers repeat temporary errors.
func (w *webIdentity) exchange(ctx context.Context) (credentials.Value, error) {
	const tries = 3
	for try := 1; ; try++ {
		v, err := w.exchangeOnce(ctx)
		if !errors.As(err, new(invalidToken)) || try == tries {
			return v, err
		}
		pause := time.Second << try
		select {
		case <-ctx.Done():
			return v, temporary{err}
		case <-w.after(pause/2 + rand.N(pause/2)):
		}
	}
}

func (w *webIdentity) exchangeOnce(ctx context.Context) (credentials.Value, error) {
	text, err := textfile.ReadFile(w.tokenFile)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("archive-s3-web-identity-token-file: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" {
		return credentials.Value{}, temporary{errors.New("archive-s3-web-identity-token-file is empty")} // it may be being replaced
	}
	provider := credentials.STSWebIdentity{Client: w.client, STSEndpoint: w.endpoint, RoleARN: w.role,
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) { return &credentials.WebIdentityToken{Token: token}, nil }}
	v, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "" || v.Expiration.IsZero()) {
		err = errors.New("the response of STS has no credentials")
	}
	if status, ok := errors.AsType[statusError](err); ok && !isTemporaryStatus(int(status)) {
		return v, status
	}
	if answer, ok := errors.AsType[credentials.ErrorResponse](err); ok && answer.STSError.Code == "InvalidIdentityToken" {
		return v, invalidToken{sanitize(err, token)}
	}
	return v, sanitize(err, token)
}

type statusError int

func (s statusError) Error() string {
	return fmt.Sprintf("STS answered %d %s", int(s), http.StatusText(int(s)))
}

// stsStatus turns a status into an error, which the library's errors omit. So no redirect is followed either. Only the answers that
// explain a refusal pass.
type stsStatus struct{ next http.RoundTripper }

func (s stsStatus) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	status := response.StatusCode
	if status == http.StatusOK || (status == http.StatusBadRequest || status == http.StatusForbidden) && response.ContentLength != 0 &&
		strings.Contains(response.Header.Get("Content-Type"), "xml") {
		return response, nil
	}
	response.Body.Close()
	return nil, statusError(status)
}
