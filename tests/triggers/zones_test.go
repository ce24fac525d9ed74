package triggers

import (
	"testing"
	"time"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/zonetest"
)

// loadZones gives Tokyo, which is at UTC+9, another offset, and adds the zone New/Town.
func (l *lab) loadZones(version string, tokyo time.Duration, want string) {
	l.t.Helper()
	data := zonetest.Packed(version, map[string]time.Duration{"Asia/Tokyo": tokyo, "New/Town": time.Hour})
	if got := show(l.conn("").Do("TZDATA", "LOAD", data)); !matches(got, want) {
		l.t.Errorf("TZDATA LOAD %s: got %s, want %s", version, got, want)
	}
}

func TestLoadedZones(t *testing.T) {
	testtier.Slow(t)
	l := newLab(t, true)
	builtin := calendar.Builtin().Version()
	l.play(`EVAL "return redis.date.format(1798286400000, '%z', 'America/Vancouver')" 0 => -0700
INFO server => ...tzdata_version:` + builtin + `...tzdata_source:builtin...
load constant
  redis.export{offset = redis.date.format(0, '%z', 'Asia/Tokyo')}
load user
  local offset = redis.require('constant').offset
  redis.register_function('offsets', function() return {offset, redis.date.format(0, '%z', 'Asia/Tokyo')} end)
FCALL offsets 0 => [+0900 +0900]
TZDATA HELP => ...LOAD data...RESET...
TZDATA LOAD rubbish => -ERR invalid time zone data: not a gzip file
TZDATA RESET => OK`)
	l.loadZones("2020a", time.Hour, "-ERR time zone data 2020a is older than "+builtin+"...")
	l.loadZones("2999b", 10*time.Hour, "OK")
	l.loadZones("2999a", time.Hour, "-ERR ...older than 2999b...")
	if got := show(l.conn("").Do("TZDATA", "LOAD", zonetest.Packed("2999c", nil))); !matches(got, `-ERR ...lacks the zone "New/Town"...`) {
		t.Errorf("data without a zone: %s", got)
	}
	l.play(`FCALL offsets 0 => [+1000 +1000]
load town
  redis.register_cron{name = 'town', schedule = '@daily', timezone = 'New/Town', callback = log}
FLUSHALL
restart
INFO server => ...tzdata_version:2999b...tzdata_source:loaded...
FCALL offsets 0 => [+1000 +1000]
TRIGGER LIST town => ...state active...
TZDATA RESET => -ERR library 'town' needs the zone "New/Town"...
FUNCTION DELETE town
TZDATA RESET => OK
FCALL offsets 0 => [+0900 +0900]
restart
FCALL offsets 0 => [+0900 +0900]
ACL SETUSER app on nopass ~* +@all -@admin
AUTH app x
TZDATA RESET => -NOPERM...`)
}

// The lab begins at 17:00 in Tokyo. Each run logs its local time under the rules that are current then, and its UTC time.
func TestCronFollowsLoadedZones(t *testing.T) {
	for _, c := range []struct {
		name, schedule, before string
		tokyo                  time.Duration
		after, want            string
	}{
		{"earlier", "0 20 * * *", "0s", 10 * time.Hour, "27h", "[20:00,10:00 20:00,10:00]"},
		{"later", "0 20 * * *", "0s", 8 * time.Hour, "29h", "[20:00,12:00 20:00,12:00]"},
		{"already past: runs at once", "0 18 * * *", "30m", 10 * time.Hour, "1h", "[18:30,08:30]"},
		{"has run today: not again", "0 18 * * *", "90m", 8 * time.Hour, "25h", "[18:00,09:00 18:00,10:00]"},
		{"onto the time of another run", "0 20,21 * * *", "0s", 10 * time.Hour, "5h", "[20:00,10:00 21:00,11:00]"},
		{"hourly: no gap", "45 * * * *", "0s", 8 * time.Hour, "2h", "[16:45,08:45 17:45,09:45]"},
		{"hourly, by half an hour", "45 * * * *", "0s", 570 * time.Minute, "80m", "[17:45,08:15 18:45,09:15]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, true)
			l.play(`load lib
  redis.register_cron{name = 'c', schedule = '` + c.schedule + `', timezone = 'Asia/Tokyo', callback = function()
    log(redis.date.format(redis.date.now(), '%H:%M', 'Asia/Tokyo'), redis.date.format(redis.date.now(), '%H:%M'))
  end}
advance 0s
advance ` + c.before + "\nrestart")
			l.loadZones("2999a", c.tokyo, "OK")
			l.play("advance 0s\nadvance " + c.after + "\nlog => " + c.want)
		})
	}
}

func TestRetriedCronRunsOnce(t *testing.T) {
	l := newLab(t, false)
	l.play(`load lib
  redis.register_cron{name = 'c', schedule = '0 18 * * *', timezone = 'Asia/Tokyo', callback = function(e)
    assert(e.attempt > 1) log(redis.date.format(e.due, '%d %H:%M'))
  end}
advance 0s
advance 1h`)
	l.loadZones("2999a", 8*time.Hour, "OK")
	l.play("advance 26h\nlog => [15 09:00 16 10:00]")
}
