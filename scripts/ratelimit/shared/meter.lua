-- The state of rl_gcra and rl_leaky. A meter is the moment (tat, us) at which all units have drained, with its rule: us per
-- unit, and the most us that it holds (tau). While two rules alternate, each has a meter, and every call is charged to both.
--
-- The value is the later tat, which is all that GCRA, CL.THROTTLE and earlier releases read and write. Its note has the us
-- from the last write to that tat, and the writer's unit and tau. With two meters there follow the writer's tat, then the
-- other meter's unit, tau and tat, and the moment from which it may be dropped.
-- include: shared/args.lua shared/note.lua

-- open_meter returns the us of debt that a rule finds, the us per unit at which it drains, and the other meter, if any.
-- A meter of any tau fits if same_tau is false.
local function open_meter(key, unit, tau, cost, now, same_tau)
  local value = redis.call('GET', key)
  if not value then
    return 0, unit
  end
  local only, its_unit, its_tau = string.match(value, '^(%d+)%z%d+ (%d+) (%d+) $')
  if only and its_unit + 0 == unit and its_tau + 0 == tau then -- the usual case, without the cost of note_of
    return math.max(0, only - now), unit
  end
  local tat = tonumber(value) or now
  if tat <= now then
    return 0, unit
  end
  local n = note_of(value)
  if not n[3] then
    if tat - now <= tau then
      return tat - now, unit
    end
    -- Another rule wrote it, and its count is unknown. An empty meter would reset the count, and a full one could not
    -- drain, because a denied call writes nothing. So this call fits, and fills the meter.
    return math.max(0, tau - unit * math.max(cost, 1)), unit, {unit = 0, tau = 0, tat = tat, keep = tat}
  end
  local last = n[4] or tat
  if n[2] == unit and (n[3] == tau or not same_tau) then
    return math.max(0, last - now), unit, n[8] and n[8] > now and {unit = n[5], tau = n[6], tat = n[7], keep = n[8]}
  end
  local other = last > now and {unit = n[2], tau = n[3], tat = last, keep = last}
  if n[5] == unit and (n[6] == tau or not same_tau) then
    return math.max(0, n[7] - now), unit, other
  end
  -- A new rule takes over the units of the last write, as many as it holds. They drain at the faster of both rates.
  local written, pace = tat - n[1], math.min(unit, n[2])
  local units = math.min((last - written) / n[2], tau / unit)
  return math.max(0, written + math.floor(units * pace) - now), pace, other
end

-- store_meter writes a rule's debt, and charges cost (negative: a refund) to the other meter.
local function store_meter(key, unit, tau, debt, other, cost, now)
  if not other then
    if debt == 0 then return redis.call('DEL', key) end
    local value = string.format('%.0f\0%.0f %.0f %.0f ', now + debt, debt, unit, tau) -- with_note, but faster
    return redis.call('SET', key, value, 'PX', int(math.ceil(debt / 1000)))
  end
  local owed = math.max(0, other.tat - now)
  owed = math.max(0, math.min(owed + cost * other.unit, math.max(owed, other.tau)))
  local most = math.max(debt, owed, 1)
  local value = with_note(now + most, most, unit, tau, now + debt, other.unit, other.tau, now + owed, other.keep)
  redis.call('SET', key, value, 'PX', int(math.ceil(most / 1000)))
end
