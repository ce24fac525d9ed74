package bench

// Names of earlier releases.

// fillDeprecated sets Report.Speedup and Summary.Ratio.
func (r *Report) fillDeprecated() {
	if len(r.Speedups) != 1 {
		return
	}
	r.Speedup = &r.Speedups[0]
	for i := range r.Summary {
		r.Summary[i].Ratio = &r.Summary[i].Ratios[0]
	}
}
