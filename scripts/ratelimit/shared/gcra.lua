-- GCRA, the leaky bucket as a meter: the theoretical arrival time (tat, us) of the next unit.
-- include: shared/args.lua ratelimit/shared/reply.lua ratelimit/shared/meter.lua

local gcra = {}

-- parse returns {capacity (max_burst + 1), us per unit}.
function gcra.parse(max_burst, count, period)
  local burst, n, ms = whole(max_burst, 0, MAX_LIMIT - 1), whole(count, 1, MAX_LIMIT), whole(period, 1, MAX_MS)
  local bad = needs(burst, 'max_burst must be a whole number from 0 to 999999999') or needs_limit(n, 'count')
    or needs_ms(ms, 'period') or needs(n <= ms * 1000, 'count must not exceed one per microsecond of the period')
  if bad then
    return nil, bad
  end
  local p = {burst + 1, unit_of(n, ms)}
  return p, needs(p[1] * p[2] <= MAX_MS * 1000, 'the burst would take more than ten years to drain')
end

function gcra.check(key, p, cost, now)
  local cap, unit = p[1], p[2]
  local debt, pace, other = open_meter(key, unit, cap * unit, cost <= cap and cost or 1, now, true)
  local room = cap * pace - debt
  local free = math.floor(room / pace)
  if cost > cap or cost * pace > room then
    return limit_reply(cap, free, cost > cap and -1 or math.ceil((cost * pace - room) / 1000), math.ceil(debt / 1000))
  end
  if cost == 0 then
    return limit_reply(cap, free, nil, math.ceil(debt / 1000))
  end
  if pace ~= unit then debt = time_for(debt / pace, unit) end
  debt = debt + cost * unit
  return limit_reply(cap, free - cost, nil, math.ceil(debt / 1000)), function()
    store_meter(key, unit, cap * unit, debt, other, cost, now)
  end, now + debt
end

function gcra.refund(key, p, cost, _, now)
  local unit, tau = p[2], p[1] * p[2]
  local debt, pace, other = open_meter(key, unit, tau, 1, now, true)
  if pace ~= unit then debt = time_for(debt / pace, unit) end
  store_meter(key, unit, tau, math.max(0, debt - cost * unit), other, -cost, now)
end
