-- The state of rl_gcra and rl_leaky. A meter is the moment (tat, us) at which all units have drained, with its rule: us per
-- unit, and the most us that it holds (tau). While two rules alternate, each has a meter, and every call is charged to both.
--
-- The value is the later tat, which is all that GCRA, CL.THROTTLE and earlier releases read and write. Its note has:
--   1 to 3    the us from the last write to that tat, and the writer's unit and tau. The note can end here
--   4 to 8    the writer's tat; the other meter's unit, tau and tat, and the moment from which it may be dropped, or four zeros
--   9 to 14   the ticks by which 2 to 7 were rounded up to whole us. Missing ones are 0
-- A double cannot hold a moment with its fraction, so the code calculates with debt: the us from now to tat.
-- include: shared/args.lua shared/note.lua

local TICKS = 4096 -- in one us. A power of two, so that sums of fractions are exact

-- unit_of returns the us per unit of a rate. It rounds up, so that the rate is never exceeded, and by less than 0.05%.
local function unit_of(count, period_ms)
  local us = period_ms * 1000 / count
  return us >= 2000 and math.ceil(us) or math.ceil(us * TICKS) / TICKS
end

-- time_for returns the us that some units take, rounded down to the precision of the unit.
local function time_for(units, unit)
  return unit % 1 == 0 and math.floor(units * unit) or math.floor(units * unit * TICKS) / TICKS
end

-- noted_meter returns the meter whose unit, tau and tat begin at place i of a note.
local function noted_meter(n, i, tat, now)
  tat = n[i + 2] or tat
  return {unit = n[i] - (n[i + 7] or 0) / TICKS, tau = n[i + 1] - (n[i + 8] or 0) / TICKS,
    debt = tat - now - (n[i + 9] or 0) / TICKS, keep = i == 5 and n[8] or tat}
end

-- only_debt is the usual case without the cost of note_of: it returns the debt if the value has this rule's meter and no other.
local function only_debt(value, unit, tau, now)
  if unit % 1 == 0 then
    local tat, its_unit, its_tau = string.match(value, '^(%d+)%z%d+ (%d+) (%d+) $')
    return tat and its_unit + 0 == unit and its_tau + 0 == tau and tat - now
  end
  local its_unit, its_tau, tat, unit_up, tau_up, tat_up = string.match(value, '^%d+%z%d+ (%d+) (%d+) (%d+) 0 0 0 0 (%d+) (%d+) (%d+) $')
  return tat and its_unit - unit_up / TICKS == unit and its_tau - tau_up / TICKS == tau and tat - now - tat_up / TICKS
end

-- open_meter returns the us of debt that a rule finds, the us per unit at which it drains, and the other meter, if any.
-- A meter of any tau fits if same_tau is false.
local function open_meter(key, unit, tau, cost, now, same_tau)
  local value = redis.call('GET', key)
  local debt = not value and 0 or only_debt(value, unit, tau, now)
  if debt then
    return math.max(0, debt), unit
  end
  local tat = tonumber(value) or now
  if tat <= now then
    return 0, unit
  end
  local n = note_of(value)
  if not n[3] then
    if tat - now <= math.ceil(tau) then
      return math.min(tat - now, tau), unit
    end
    -- Another rule wrote it, and its count is unknown. An empty meter would reset the count, and a full one could not
    -- drain, because a denied call writes nothing. So this call fits, and fills the meter.
    return math.max(0, tau - unit * math.max(cost, 1)), unit, {unit = 0, tau = 0, debt = tat - now, keep = tat}
  end
  local last, second = noted_meter(n, 2, tat, now), n[8] and noted_meter(n, 5, tat, now)
  if last.unit == unit and (last.tau == tau or not same_tau) then
    return math.max(0, last.debt), unit, second and second.keep > now and second
  end
  local other = last.debt > 0 and last
  if second and second.unit == unit and (second.tau == tau or not same_tau) then
    return math.max(0, second.debt), unit, other
  end
  -- A new rule takes over the units of the last write, as many as it holds. They drain at the faster of both rates.
  local elapsed, pace = now - (tat - n[1]), math.min(unit, last.unit)
  local units = math.min((last.debt + elapsed) / last.unit, tau / unit)
  return math.max(0, time_for(units, pace) - elapsed), pace, other
end

-- rounding returns the ticks from a time to the next whole us.
local function rounding(us)
  return (math.ceil(us) - us) * TICKS
end

-- store_meter writes a rule's debt, and charges cost (negative: a refund) to the other meter.
local function store_meter(key, unit, tau, debt, other, cost, now)
  local ceil = math.ceil
  local most, value = ceil(debt), nil
  if other then
    local owed = math.max(0, other.debt)
    owed = math.max(0, math.min(owed + cost * other.unit, math.max(owed, other.tau)))
    most = math.max(most, ceil(owed), 1)
    value = with_note(now + most, most, ceil(unit), ceil(tau), now + ceil(debt), ceil(other.unit), ceil(other.tau), now + ceil(owed),
      other.keep, rounding(unit), rounding(tau), rounding(debt), rounding(other.unit), rounding(other.tau), rounding(owed))
  elseif debt == 0 then
    return redis.call('DEL', key)
  elseif unit % 1 == 0 then -- with_note, but faster
    value = string.format('%.0f\0%.0f %.0f %.0f ', now + most, most, unit, tau)
  else
    value = string.format('%.0f\0%.0f %.0f %.0f %.0f 0 0 0 0 %.0f %.0f %.0f ', now + most, most, ceil(unit), ceil(tau), now + most,
      rounding(unit), rounding(tau), rounding(debt))
  end
  redis.call('SET', key, value, 'PX', int(ceil(most / 1000)))
end
