package server

import "testing"

func TestReportedVersion(t *testing.T) {
	for _, c := range []struct{ setting, version, number, search string }{
		{"", "8.8.0", "526336", "80800"}, {"7.4", "7.4.2", "459778", "21020"},
	} {
		settings := map[string]string{}
		if c.setting != "" {
			settings["redis-version"] = c.setting
		}
		_, w, _ := startLive(t, settings)
		w.replies("INFO server", "redis_version:"+c.version)
		w.replies("INFO modules", "name=search,ver="+c.search)
		w.replies("HELLO 2", c.version+".*"+c.search)
		w.replies(`EVAL "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}" 0`, c.version+".*"+c.number)
	}
}

func TestHintsOfOtherServers(t *testing.T) {
	_, w, _ := startLive(t, nil)
	for _, hint := range []string{"allow-key-locking", "allow-undeclared-keys", "disable-atomicity"} {
		w.replies(`EVAL "#!lua flags=`+hint+`\nreturn redis.call('INCR', ARGV[1])" 0 `+hint, "^1$")
		w.replies(`EVAL "#!lua flags=no-writes,`+hint+`\nreturn redis.call('INCR', 'n')" 0`, "^-ERR Write commands are not allowed")
	}
	w.replies(`EVAL "#!lua flags=legacy-float\nreturn 1.5" 0`, "^-ERR Unexpected flag") // it would change replies
}
