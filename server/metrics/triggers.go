package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/evald/evald/scripting/trigger"
)

// collectTriggers shows the registrations of triggers and jobs.
func collectTriggers(p page, all []*trigger.Status) {
	for _, s := range all {
		desc := func(name, help string, more ...string) *prometheus.Desc {
			return prometheus.NewDesc("evald_trigger_"+name, help, append([]string{"trigger"}, more...), nil)
		}
		gauge := func(name, help string, v float64) { p.gauge(desc(name, help), v, s.Name) }
		counter := func(name, help string, n int64) { p.counter(desc(name, help), uint64(n), s.Name) }
		p.gauge(desc("info", "Always 1. Labels describe the registration.", "kind", "library", "state"), 1,
			s.Name, s.Kind, s.Library, s.State)
		counter("calls_total", "Runs of the callback.", s.Calls)
		counter("errors_total", "Failures of the callback, including a trigger's refusals of writes.", s.Errors)
		counter("missed_events_total", "Events that a paused trigger has missed.", s.Missed)
		counter("lost_entries_total", "Stream entries removed before the consumer reached them.", s.Lost)
		counter("dropped_letters_total", "Dead letters dropped at the limit.", s.Dropped)
		gauge("jobs", "Jobs that wait to run.", float64(s.Jobs))
		gauge("lag_seconds", "Time by which the earliest job is overdue.", float64(s.LagMillis)*milli)
		gauge("lag_entries", "Stream entries waiting for the consumer.", float64(s.Lag))
		gauge("dead_letters", "Stored dead letters.", float64(s.DeadLetters))
		gauge("dead_letter_bytes", "Memory of the stored dead letters.", float64(s.LetterBytes))
	}
}
