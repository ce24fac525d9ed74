package generated

import (
	"context"
	"errors"

	"github.com/evald/evald/client"
)

func sessionOperations() map[string]operation {
	type options struct {
		Name           string
		Idle, Absolute millis
		Max            int64
		Policy         client.SessionPolicy
	}
	type call struct {
		User, Token string
		Fields      map[string]string
	}
	show := func(s *client.Session, err error) (any, error) {
		if errors.Is(err, client.ErrNotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return object{"token": s.Token, "id": s.ID, "fields": s.Fields, "ttl": s.TTL.Milliseconds()}, nil
	}
	// found gives an operation the session of its token.
	found := func(f func(context.Context, *client.Sessions, *client.Session, call) (*client.Session, error)) operation {
		return op(func(ctx context.Context, s *client.Sessions, c call) (any, error) {
			session, err := s.Peek(ctx, c.Token)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return nil, err
			}
			if session, err = f(ctx, s, session, c); err != nil {
				return nil, err
			}
			return show(session, nil)
		})
	}
	return map[string]operation{
		"sessions.login": found(func(ctx context.Context, s *client.Sessions, previous *client.Session, c call) (*client.Session, error) {
			session, _, err := s.Login(ctx, previous, c.User)
			if err == nil && c.Fields != nil {
				err = s.Update(ctx, session, c.Fields)
			}
			return session, err
		}),
		"sessions.rotate": found(func(ctx context.Context, s *client.Sessions, session *client.Session, _ call) (*client.Session, error) {
			return session, s.Rotate(ctx, session)
		}),
		"sessions.destroy": op(func(ctx context.Context, s *client.Sessions, c call) (any, error) {
			session, err := s.Peek(ctx, c.Token)
			if err != nil {
				return nil, err
			}
			return true, s.Destroy(ctx, session)
		}),
		"sessions.peek": op(func(ctx context.Context, s *client.Sessions, c call) (any, error) { return show(s.Peek(ctx, c.Token)) }),
		"connect.sessions": op(func(_ context.Context, a *app, o options) (any, error) {
			return client.NewSessions(a.Client, client.SessionOptions{Name: o.Name, Idle: o.Idle.duration(), Absolute: o.Absolute.duration(),
				Max: o.Max, Policy: o.Policy}), nil
		}),
		"sessions.create": op(func(ctx context.Context, s *client.Sessions, c call) (any, error) {
			session, _, err := s.Create(ctx, c.User, c.Fields)
			return show(session, err)
		}),
		"sessions.get": op(func(ctx context.Context, s *client.Sessions, c call) (any, error) { return show(s.Get(ctx, c.Token)) }),
		"sessions.destroyAll": op(func(ctx context.Context, s *client.Sessions, c call) (any, error) {
			return s.DestroyAll(ctx, c.User, nil)
		}),
	}
}
