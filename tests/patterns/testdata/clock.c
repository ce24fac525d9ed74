// Preloaded into redis-server, this replaces its wall clock with the number in the file $CLOCK_FILE: microseconds since 1970.
// Timers use the monotonic clock, so they keep running.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>

int gettimeofday(struct timeval *restrict tv, void *restrict zone) {
	static volatile int64_t *shared;
	if (!shared) {
		shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, open(getenv("CLOCK_FILE"), O_RDONLY), 0);
		if (shared == MAP_FAILED) abort();
	}
	int64_t now = __atomic_load_n(shared, __ATOMIC_ACQUIRE);
	tv->tv_sec = now / 1000000;
	tv->tv_usec = now % 1000000;
	return 0;
}
