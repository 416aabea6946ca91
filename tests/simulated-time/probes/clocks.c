#include "probe.h"

static const struct timespec SHORT = {0, 300000000};

PROBE(sleep) {
    nap(300);
    CHECK(took(300));
}

PROBE(sleep_absolute_wall) {
    struct timespec deadline = after(CLOCK_REALTIME, 300);
    CHECK(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &deadline, NULL) == 0 && took(300));
}

PROBE(sleep_until_1970) {
    struct timespec deadline = {1000000, 0};
    CHECK(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &deadline, NULL) == 0 && took(0));
}

PROBE(sleep_30_years) {
    interrupt_repeatedly(0);
    struct timespec deadline = after(CLOCK_MONOTONIC, 1000000000000);
    CHECK(clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &deadline, NULL) == EINTR);
}

PROBE(sleep_interrupted) {
    interrupt_repeatedly(SA_RESTART);
    struct timespec duration = {100, 0}, remaining;
    CHECK(nanosleep(&duration, &remaining) == -1 && errno == EINTR);
    CHECK(remaining.tv_sec > 0 && remaining.tv_sec <= 100);
}

PROBE(sleep_invalid) {
    struct timespec duration = {0, 1000000000};
    CHECK(nanosleep(&duration, NULL) == -1 && errno == EINVAL);
    CHECK(ppoll(NULL, 0, &duration, NULL) == -1 && errno == EINVAL);
}

PROBE(cpu_clock) {
    double before = seconds(CLOCK_PROCESS_CPUTIME_ID);
    nap(1000);
    CHECK(seconds(CLOCK_PROCESS_CPUTIME_ID) - before < 0.5);
    while (seconds(CLOCK_PROCESS_CPUTIME_ID) - before < 0.02) {}
}

PROBE(file_time) {
    time_t before = time(NULL);
    char name[] = "probeXXXXXX";
    struct stat status;
    CHECK(fstat(mkstemp(name), &status) == 0);
    CHECK(status.st_mtime >= before - 1 && status.st_mtime <= time(NULL) + 1);
}

PROBE(file_age) {
    double before = seconds(CLOCK_REALTIME);
    CHECK(system("echo alive > heartbeat") == 0);
    nap(300);
    struct stat status;
    CHECK(stat("heartbeat", &status) == 0);
    double modified = status.st_mtim.tv_sec + status.st_mtim.tv_nsec / 1e9;
    CHECK(modified > before - 1 && modified < seconds(CLOCK_REALTIME) - 0.25);
}

PROBE(raw_nanosleep) {
    CHECK(syscall(SYS_nanosleep, &SHORT, NULL) == 0 && took(300));
}

// The compiler calls __ppoll_chk, because it does not know the count.
PROBE(fortified_ppoll) {
    struct pollfd unused[2] = {{.fd = -1}, {.fd = -1}};
    volatile nfds_t count = 1;
    CHECK(ppoll(unused, count, &SHORT, NULL) == 0 && took(300));
}

PROBE(futex_timeout) {
    int word = 0;
    CHECK(syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, &SHORT) == -1 && errno == ETIMEDOUT);
    CHECK(took(300));
}
