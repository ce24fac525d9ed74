package lua

// Settings are what a run has changed in the standard library: the seed of math.random and the configuration of cjson.
type Settings struct {
	random randomState
	seeded bool
	json   *jsonConfig // nil: the default
}

// TakeSettings returns the run's settings and restores the defaults, for code that must not share them with its caller.
func (s *State) TakeSettings() (taken Settings) {
	l := s.library
	if l.seeded {
		taken.random, taken.seeded = l.random, true
		l.random, l.seeded = l.unseeded, false
	}
	if l.changed {
		taken.json = new(l.json)
		l.json, l.changed = defaultJSONConfig(), false
	}
	return taken
}

// RestoreSettings replaces the run's settings by a result of TakeSettings.
func (s *State) RestoreSettings(taken Settings) {
	s.TakeSettings()
	l := s.library
	if taken.seeded {
		l.unseeded, l.random, l.seeded = l.random, taken.random, true
	}
	if taken.json != nil {
		l.json, l.changed = *taken.json, true
	}
}
