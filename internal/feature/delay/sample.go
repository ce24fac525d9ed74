package delay

import "runtime/metrics"

// RuntimeSampler returns a function that samples Go's runtime. It reads the CPU clocks during a mark phase, and if withCPU is set.
//
// No metric says whether the collector marks. But Go updates its CPU classes when a collection ends, except that it adds the pause
// that starts one at once. So the classes exceed their total exactly during a mark phase. TestSamplerSeesMarkPhase pins that.
func RuntimeSampler(clocks func() (id int, thread, process int64)) func(withCPU bool) Sample {
	var classes []metrics.Sample
	for _, name := range []string{"total", "gc/total", "scavenge/total", "idle", "user"} {
		classes = append(classes, metrics.Sample{Name: "/cpu/classes/" + name + ":cpu-seconds"})
	}
	return func(withCPU bool) Sample {
		metrics.Read(classes)
		total, sum := classes[0].Value.Float64(), 0.0
		for _, class := range classes[1:] {
			sum += class.Value.Float64()
		}
		const rounding = 1e-15
		s := Sample{Cycle: total, Marking: sum-total > total*rounding}
		if withCPU || s.Marking {
			s.Thread, s.ThreadCPU, s.ProcessCPU = clocks()
		}
		return s
	}
}
