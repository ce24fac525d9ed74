---@meta
-- The options and events of triggers, timers, cron jobs and stream consumers.

---@alias redis.Change 'create'|'update'|'delete'|'expire'|'evict'

---@class redis.TriggerOptions
---@field name string unique in the server
---@field callback fun(e: redis.TriggerEvent): any an error refuses the write
---@field prefix string of the watched keys
---@field on? redis.Change[] default: all
---@field db? integer default: 0

---@class redis.TriggerEvent
---@field key string
---@field kind redis.Change
---@field type string what TYPE replies now
---@field old_type string what it replied before
---@field old fun(self: redis.TriggerEvent, part?: string): any the old value, or a field, member or JSON path; false if absent
---@field new fun(self: redis.TriggerEvent, part?: string): any the same for the new value
---@field changed fun(self: redis.TriggerEvent): string[] the fields or members that differ

---@class redis.TimerOptions
---@field name string unique in the server
---@field callback fun(e: redis.TimerEvent): any
---@field retries? integer default: 6
---@field db? integer default: 0

---@class redis.TimerEvent
---@field key string
---@field args string[]
---@field due integer unix ms
---@field attempt integer from 1

---@class redis.Timer
---@field after fun(key: string, ms: number, ...: string|number): integer sets or replaces the key's timer
---@field at fun(key: string, unix_ms: number, ...: string|number): integer the same for an absolute time
---@field cancel fun(key: string): boolean
---@field due fun(key: string): integer|false

---@class redis.CronOptions
---@field name string unique in the server
---@field callback fun(e: redis.CronEvent): any
---@field schedule? string five fields, as in '0 3 * * MON', or a name such as '@daily'
---@field timezone? string of the schedule, such as 'Europe/Berlin'; default: 'UTC'
---@field every? integer ms, instead of schedule
---@field key? string default: the name
---@field retries? integer default: 6
---@field db? integer default: 0

---@class redis.CronEvent
---@field key string
---@field due integer unix ms
---@field missed integer later times that have passed too
---@field attempt integer from 1

---@class redis.ConsumerOptions
---@field name string unique in the server; also names the consumer group
---@field callback fun(e: redis.ConsumerEvent): any
---@field prefix string of the streams
---@field max_lag? integer XADD is refused if more entries would wait
---@field retries? integer default: 6
---@field db? integer default: 0

---@class redis.ConsumerEvent
---@field key string
---@field id string
---@field fields table<string, string>
---@field attempt integer from 1
