/* LD_PRELOAD shim for tests: the program reads a wall clock that is an hour ahead of the kernel's.
   So each wait behaves as if the clock were set back by an hour just after it was read. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += 3600;
  return result;
}
