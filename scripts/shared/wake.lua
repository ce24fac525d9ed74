-- A stream on which clients wait with XREAD. It keeps only its last entry.

local WAKE_MS = 60000 -- TTL of the stream

-- wake_readers unblocks those clients. They also check at intervals, so a failure here must not fail the call.
local function wake_readers(stream, message)
  if type(redis.pcall('XADD', stream, 'MAXLEN', 1, '*', 'wake', message)) == 'string' then
    redis.pcall('PEXPIRE', stream, WAKE_MS)
  end
end
