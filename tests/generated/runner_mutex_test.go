package generated

import (
	"context"

	"github.com/evald/evald/client"
)

func mutexOperations() map[string]operation {
	type options struct {
		Name  string
		Fence *bool
	}
	return map[string]operation{
		"connect.mutex": op(func(_ context.Context, a *app, o options) (any, error) {
			if o.Fence != nil && !*o.Fence {
				return client.NewUnfencedMutex(a.Client, o.Name, client.LockOptions{}), nil
			}
			return client.NewMutex(a.Client, o.Name, client.LockOptions{}), nil
		}),
		"mutex.acquire": op(func(ctx context.Context, m *client.Mutex, _ struct{}) (any, error) { return m.TryLock(ctx) }),
		"lock.release":  op(func(ctx context.Context, l *client.Lock, _ struct{}) (any, error) { return nil, l.Release(ctx) }),
		// cycle acquires and releases the lock, and returns its fence.
		"mutex.cycle": op(func(ctx context.Context, m *client.Mutex, _ struct{}) (any, error) {
			l, err := m.TryLock(ctx)
			if err != nil {
				return nil, err
			}
			return l.Fence(), l.Release(ctx)
		}),
	}
}
