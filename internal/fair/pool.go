package fair

// Shares whose items can be ended at any time, the oldest first.

// A Claim is what one item takes of a Pool. It must not be copied while its size is not 0.
type Claim[T any] struct {
	Item T

	size         int64
	share        *Share[claims[T]]
	older, newer *Claim[T]
}

// Size returns what the claim takes.
func (c *Claim[T]) Size() int64 { return c.size }

type claims[T any] struct{ oldest, newest *Claim[T] }

// A Pool has the claims on one limit.
type Pool[T any] struct{ Shares[claims[T]] }

// Set gives a claim its size, whatever the limit. A claim keeps its user and its age until its size is 0.
func (p *Pool[T]) Set(c *Claim[T], user string, size int64) {
	if size == 0 {
		p.Release(c)
		return
	}
	if c.share == nil {
		c.share = p.Of(user)
		list := &c.share.Items
		if c.older = list.newest; c.older == nil {
			list.oldest = c
		} else {
			c.older.newer = c
		}
		list.newest = c
	}
	p.Add(c.share, size-c.size)
	c.size = size
}

// Release sets a claim's size to 0.
func (p *Pool[T]) Release(c *Claim[T]) {
	if c.share == nil {
		return
	}
	list := &c.share.Items
	if c.older == nil {
		list.oldest = c.newer
	} else {
		c.older.newer = c.newer
	}
	if c.newer == nil {
		list.newest = c.older
	} else {
		c.newer.older = c.older
	}
	p.Add(c.share, -c.size)
	c.size, c.share, c.older, c.newer = 0, nil, nil, nil
}

// Oldest returns the oldest claim of a user who holds something.
func (p *Pool[T]) Oldest(user string) *Claim[T] { return p.byUser[user].Items.oldest }

// MakeRoom reports whether a user can take more within the limit. To that end it releases the claims that must give way, and calls end
// for each. end may change the pool.
func (p *Pool[T]) MakeRoom(user string, more, limit int64, end func(T)) bool {
	for more > 0 && p.total+more > limit {
		share := p.Yielding(user, more)
		if share == nil || p.Held(user)+more > limit {
			return false
		}
		c := share.Items.oldest
		p.Release(c)
		end(c.Item)
	}
	return true
}
