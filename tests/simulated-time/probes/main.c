#include "probe.h"

#include <dlfcn.h>

volatile sig_atomic_t caught;
static double started;

void check(bool holds, const char *text, const char *file, int line) {
    if (!holds) {
        fprintf(stderr, "%s:%d: expected %s (errno is %d)\n", file, line, text, errno);
        _exit(1);
    }
}

static void on_signal(int signal) {
    caught = signal;
}

void catch_signal(int signal, int flags) {
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = flags};
    sigaction(signal, &action, NULL);
}

void interrupt_repeatedly(int flags) {
    catch_signal(SIGALRM, flags);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 100000}, {0, 100000}}, NULL);
}

double seconds(clockid_t clock) {
    struct timespec time = after(clock, 0);
    return time.tv_sec + time.tv_nsec / 1e9;
}

struct timespec after(clockid_t clock, long milliseconds) {
    struct timespec time;
    clock_gettime(clock, &time);
    time.tv_nsec += milliseconds % 1000 * 1000000;
    time.tv_sec += milliseconds / 1000 + time.tv_nsec / 1000000000;
    time.tv_nsec %= 1000000000;
    return time;
}

void nap(long milliseconds) {
    usleep(milliseconds * 1000);
}

bool took(long milliseconds) {
    double elapsed = (seconds(CLOCK_MONOTONIC) - started) * 1000;
    return elapsed > milliseconds - 10 && (!getenv("TRIBUNAL_LOCKSTEP") || elapsed < milliseconds + 50);
}

pthread_t start(void *(*routine)(void *), void *argument) {
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, routine, argument) == 0);
    return thread;
}

intptr_t join(pthread_t thread) {
    void *result;
    CHECK(pthread_join(thread, &result) == 0);
    return (intptr_t)result;
}

void await_success(pid_t child) {
    int status;
    CHECK(waitpid(child, &status, 0) == child && status == 0);
}

void *shared_memory(void) {
    return mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
}

void *write_later(void *fd) {
    nap(200);
    CHECK(write(*(int *)fd, &(uint64_t){1}, 8) == 8);
    return NULL;
}

int main(int count, char **arguments) {
    CHECK(count == 2);
    char name[100];
    snprintf(name, sizeof name, "probe_%s", arguments[1]);
    void (*probe)(void) = dlsym(RTLD_DEFAULT, name);
    CHECK(probe != NULL);
    started = seconds(CLOCK_MONOTONIC);
    probe();
    puts("the probe passed");
}
