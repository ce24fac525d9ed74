#!lua name=tickets

local util = redis.require('util')

-- Puts a show on sale. A show that is already on sale stays as it is.
-- @key show=show:{<show!>} (hash) the numbers of seats and of sales
-- @arg show (string) the show's name
-- @arg seats (count) how many seats it has
-- @reply opened (bool) false if it was already on sale
redis.register_function('tickets_open', function(keys, args)
  return redis.call('HSETNX', keys[1], 'seats', args[2])
end)

-- Sells a seat, and in the same transaction queues the job that sends the ticket.
-- @key show=show:{<show!>} (hash) the numbers of seats and of sales
-- @key seat=seat:{<show!>}:<seat> (string) the seat's owner
-- @key mail=<show> (queue) the six keys of the show's queue
-- @arg show (string) the show's name
-- @arg seat (integer) the seat's number, from 1
-- @arg customer (string) the buyer's e-mail address
-- @reply left (count) unsold seats
-- @error NO_SEAT the show has no such seat
-- @error TAKEN another customer has the seat
redis.register_function('tickets_buy', function(keys, args)
  local show, seat, number, customer = keys[1], keys[2], args[2], args[3]
  local seats = tonumber(redis.call('HGET', show, 'seats') or 0)
  if not number:match('^[1-9]%d*$') or tonumber(number) > seats then
    return redis.error_reply('NO_SEAT there is no such seat')
  end
  local owner = redis.call('GET', seat)
  if not owner then
    local queue = {keys[3], keys[4], keys[5], keys[6], keys[7], keys[8]}
    util.queue_add(queue, {number, 0, 0, 5, customer}) -- id, delay, priority, tries, payload
    redis.call('SET', seat, customer)
    redis.call('HINCRBY', show, 'sold', 1)
  elseif owner ~= customer then -- a repeat by the owner succeeds
    return redis.error_reply('TAKEN the seat is sold')
  end
  return seats - redis.call('HGET', show, 'sold')
end)

-- Counts the unsold seats.
-- @key show=show:{<show!>} (hash) the numbers of seats and of sales
-- @arg show (string) the show's name
-- @reply left (count) unsold seats
-- @flags no-writes
redis.register_function{function_name = 'tickets_left', flags = {'no-writes'}, callback = function(keys)
  local seats, sold = unpack(redis.call('HMGET', keys[1], 'seats', 'sold'))
  return (seats or 0) - (sold or 0)
end}
