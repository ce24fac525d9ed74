package delay

import (
	"runtime/metrics"

	"github.com/evald/evald/internal/gcphase"
)

// RuntimeSampler returns a function that samples Go's runtime. It reads the CPU clocks during a mark phase, and if withCPU is set.
func RuntimeSampler(clocks func() (id int, thread, process int64)) func(withCPU bool) Sample {
	total := []metrics.Sample{{Name: "/cpu/classes/total:cpu-seconds"}} // unlike the count of cycles, it needs no lock of the heap
	return func(withCPU bool) Sample {
		metrics.Read(total)
		s := Sample{Cycle: total[0].Value.Float64(), Marking: gcphase.Marking()}
		if withCPU || s.Marking {
			s.Thread, s.ThreadCPU, s.ProcessCPU = clocks()
		}
		return s
	}
}
