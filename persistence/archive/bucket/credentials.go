package bucket

// The sources of S3 credentials. Exactly one is configured. None has a default, or reads an AWS_* variable.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/evald/evald/internal/textfile"
)

type keys struct{ access, secret, token string }

// A source provides the keys for each request. Any goroutine may use it. Its errors contain no secret.
type source interface {
	current(ctx context.Context) (keys, error)
}

func (k keys) current(context.Context) (keys, error) { return k, nil }

func newSource(o Options) (source, error) {
	static := keys{o.AccessKey, o.SecretKey, o.SessionToken}
	var given []string
	for _, kind := range [][]string{
		{"access-key", o.AccessKey, "secret-key", o.SecretKey, "session-token", o.SessionToken},
		{"credentials-file", o.CredentialsFile, "profile", o.Profile},
		{"web-identity-token-file", o.TokenFile, "role-arn", o.RoleARN, "sts-endpoint", o.STSEndpoint},
	} {
		for i := 0; i < len(kind); i += 2 {
			if kind[i+1] != "" {
				given = append(given, "archive-s3-"+kind[i])
				break
			}
		}
	}
	switch {
	case len(given) > 1:
		return nil, fmt.Errorf("%s belong to different kinds of credentials: set only one kind", strings.Join(given, " and "))
	case o.CredentialsFile != "":
		return &credentialsFile{path: o.CredentialsFile, profile: cmp.Or(o.Profile, "default"), warn: o.Warn}, nil
	case o.Profile != "":
		return nil, fmt.Errorf("%w archive-s3-credentials-file for archive-s3-profile", ErrIncomplete)
	case o.TokenFile != "" || o.RoleARN != "" || o.STSEndpoint != "":
		return newWebIdentity(o)
	case static.access == "" || static.secret == "":
		return nil, fmt.Errorf("%w archive-s3-access-key and archive-s3-secret-key, or archive-s3-credentials-file, "+
			"or archive-s3-web-identity-token-file", ErrIncomplete)
	}
	return static, nil
}

// credentialsFile reads an AWS shared credentials file for each request, since a modification time can miss a change.
// The library's provider for this format is not used: it runs credential_process, contacts the SSO portal, and quotes the
// file in its errors.
type credentialsFile struct {
	path, profile string
	warn          func(error)

	mu      sync.Mutex
	last    keys // from the last usable version of the file
	failing bool
}

func (f *credentialsFile) current(context.Context) (keys, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var k keys
	text, err := textfile.ReadFile(f.path)
	if err == nil {
		k, err = parseProfile(string(text), f.profile)
	}
	if err == nil {
		f.last, f.failing = k, false
		return k, nil
	}
	err = fmt.Errorf("archive-s3-credentials-file: %w", err)
	if f.last == (keys{}) {
		return keys{}, err
	}
	if !f.failing {
		f.warn(err)
	}
	f.failing = true
	return f.last, nil
}

var (
	iniComment = regexp.MustCompile(`(^|[\s\pZ])[#;].*`)
	iniSection = regexp.MustCompile(`^\[[\s\pZ]*(?:profile[\s\pZ]+)?(.*?)[\s\pZ]*\]`)
	iniKey     = regexp.MustCompile(`^(\w+)[\s\pZ]*[=:](.*)`)
)

// parseProfile returns a profile's keys. Its errors name the line, and do not quote it. gopkg.in/ini.v1 does the opposite, and
// either cuts a secret at # or keeps a comment that follows a tab.
func parseProfile(text, profile string) (k keys, _ error) {
	fields := map[string]*string{"aws_access_key_id": &k.access, "aws_secret_access_key": &k.secret, "aws_session_token": &k.token}
	found, inside := false, false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(iniComment.ReplaceAllString(line, ""))
		if m := iniSection.FindStringSubmatch(line); m != nil {
			inside = unquote(m[1]) == profile
			found = found || inside
			continue
		}
		if !inside || line == "" {
			continue
		}
		m := iniKey.FindStringSubmatch(line)
		if m == nil {
			return keys{}, fmt.Errorf("line %d is neither [profile] nor name = value", i+1)
		}
		name, value := strings.ToLower(m[1]), unquote(strings.TrimSpace(m[2]))
		field := fields[name]
		switch {
		case field == nil:
			continue
		case strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }):
			return keys{}, fmt.Errorf("line %d: %s contains a space, a quote or a character that is not ASCII", i+1, name)
		case *field != "" && *field != value:
			return keys{}, fmt.Errorf("line %d: the profile has a second %s", i+1, name)
		}
		*field = value
	}
	if !found {
		return keys{}, fmt.Errorf("there is no profile [%s]", profile)
	}
	if k.access == "" || k.secret == "" {
		return keys{}, errors.New("the profile needs aws_access_key_id and aws_secret_access_key; " +
			"credential_process, SSO and role_arn are not supported")
	}
	return k, nil
}

func unquote(s string) string {
	if n := len(s); n >= 2 && s[0] == s[n-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : n-1]
	}
	return s
}
