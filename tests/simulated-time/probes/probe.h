// A probe checks one rule of POSIX or Linux. The program runs the probe that its argument names.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PROBE(name) void probe_##name(void)
#define CHECK(condition) check(condition, #condition, __FILE__, __LINE__)
// A timeout in milliseconds that should never expire.
#define LONG_TIMEOUT 60000

// The latest signal that was caught.
extern volatile sig_atomic_t caught;

void check(bool holds, const char *text, const char *file, int line);
void catch_signal(int signal, int flags);
// Sends SIGALRM every 100 ms, so that one signal arrives during the next call even under load.
void interrupt_repeatedly(int flags);
double seconds(clockid_t clock);
struct timespec after(clockid_t clock, long milliseconds);
void nap(long milliseconds);
// Returns whether the probe has run for this long. Only simulated time has an upper bound.
bool took(long milliseconds);
pthread_t start(void *(*routine)(void *), void *argument);
intptr_t join(pthread_t thread);
void await_success(pid_t child);
void *shared_memory(void);
// A thread that writes eight bytes after 200 ms to the descriptor to which `fd` points.
void *write_later(void *fd);
