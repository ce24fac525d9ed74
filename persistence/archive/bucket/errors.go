package bucket

// Classifying the errors of S3 and STS, and removing credentials from them.

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

func isTemporaryStatus(status int) bool {
	const clientClosed = 499 // from nginx and GCS
	return status >= 500 && status != http.StatusNotImplemented ||
		status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status == clientClosed
}

func isTemporaryCode(code string) bool {
	switch code {
	case "SlowDown", "RequestTimeout", "InternalError", "IncompleteBody", "OperationAborted", "Throttling", "ThrottlingException",
		"RequestLimitExceeded", "RequestThrottled", "IDPCommunicationError", "RequestTimeoutException", "ThrottledException",
		"RequestThrottledException", "TooManyRequestsException", "BandwidthLimitExceeded", "LimitExceededException",
		"PriorRequestNotComplete":
		return true
	}
	return false
}

func isTemporary(err error) bool {
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return isTemporaryStatus(answer.StatusCode) || isTemporaryCode(answer.Code)
	}
	if answer, ok := errors.AsType[credentials.ErrorResponse](err); ok {
		return isTemporaryCode(answer.STSError.Code)
	}
	// A proxy may pass on a truncated XML document as a complete response.
	syntax, ok := errors.AsType[*xml.SyntaxError](err)
	truncated := ok && strings.Contains(syntax.Msg, "EOF") || errors.Is(err, io.EOF)
	return truncated || errors.Is(err, ErrTemporary) || errors.Is(err, context.DeadlineExceeded) || isNetworkFault(err)
}

// isRefusal reports whether S3 may have rejected a request because of its credentials.
func isRefusal(err error) bool {
	answer := minio.ToErrorResponse(err)
	return answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized ||
		answer.StatusCode == http.StatusBadRequest && !isTemporaryCode(answer.Code)
}

// sanitize returns an error without the secrets. It does not wrap err, because a server may quote the credentials in it.
func sanitize(err error, secrets ...string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, errStalled) {
		return temporary{errStalled}
	}
	clean := errors.New(redact(err, secrets))
	if isTemporary(err) {
		return temporary{clean}
	}
	return clean
}

// redact hides the secrets. A short one may be a part of any text, so it is hidden only as a word in a server's answer.
func redact(err error, secrets []string) string {
	const short, beginning = 8, 16
	text := err.Error()
	for _, secret := range secrets {
		if len(secret) >= short {
			text = strings.ReplaceAll(text, secret, "(redacted)")
			// The library cuts a long answer, possibly within a token.
			if before, _, ok := strings.Cut(text, secret[:min(len(secret), beginning)]); ok {
				text = before + "(redacted)"
			}
		} else if secret != "" && errors.As(err, new(minio.ErrorResponse)) {
			word := regexp.MustCompile(`(^|\W)` + regexp.QuoteMeta(strings.ToValidUTF8(secret, "?")) + `($|\W)`)
			for range 2 { // neighbours share the character between them
				text = word.ReplaceAllString(text, "${1}(redacted)${2}")
			}
		}
	}
	return text
}
