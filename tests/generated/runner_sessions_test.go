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
	return map[string]operation{
		"connect.sessions": op(func(_ context.Context, a *app, o options) (any, error) {
			return client.NewSessions(a.Client, client.SessionOptions{Name: o.Name, Idle: o.Idle.duration(), Absolute: o.Absolute.duration()}), nil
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
