#include "probe.h"

static sigset_t change_mask(int how, int signal) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, signal);
    pthread_sigmask(how, &set, NULL);
    return set;
}

PROBE(signalfd) {
    sigset_t set = change_mask(SIG_BLOCK, SIGALRM);
    struct signalfd_siginfo received;
    alarm(1);
    CHECK(read(signalfd(-1, &set, 0), &received, sizeof received) == sizeof received && took(1000));
}

static void *accept_signal(void *set) {
    return (void *)(intptr_t)sigwaitinfo(set, NULL);
}

static void *stay_idle(void *unused) {
    nap(LONG_TIMEOUT);
    return unused;
}

PROBE(signal_to_thread) {
    catch_signal(SIGUSR1, 0);
    sigset_t set = change_mask(SIG_BLOCK, SIGUSR1);
    pthread_t recipient = start(accept_signal, &set);
    change_mask(SIG_UNBLOCK, SIGUSR1);
    start(stay_idle, NULL);
    nap(100);
    pthread_kill(recipient, SIGUSR1);
    CHECK(join(recipient) == SIGUSR1 && !caught);
}

PROBE(signal_restart) {
    int fd = eventfd(0, 0);
    eventfd_t value;
    interrupt_repeatedly(SA_RESTART);
    start(write_later, &fd);
    CHECK(eventfd_read(fd, &value) == 0 && caught == SIGALRM);
}

PROBE(signal_to_group) {
    catch_signal(SIGUSR1, 0);
    change_mask(SIG_BLOCK, SIGUSR1);
    pid_t child = fork();
    if (child == 0) {
        sigset_t none;
        sigemptyset(&none);
        alarm(LONG_TIMEOUT / 1000);
        sigsuspend(&none);
        _exit(caught != SIGUSR1);
    }
    CHECK(setpgid(child, child) == 0 && getpgid(child) == child && killpg(child, SIGUSR1) == 0);
    await_success(child);
}

PROBE(signal_to_parent) {
    sigset_t set = change_mask(SIG_BLOCK, SIGUSR1);
    if (fork() == 0) _exit(kill(getppid(), SIGUSR1));
    CHECK(sigwaitinfo(&set, NULL) == SIGUSR1 && took(0));
}

PROBE(child_status) {
    catch_signal(SIGCHLD, SA_RESTART);
    pid_t child = fork();
    if (child == 0) {
        nap(300);
        _exit(5);
    }
    int status;
    CHECK(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 5);
    CHECK(took(300) && caught == SIGCHLD);
}

PROBE(child_killed) {
    pid_t child = fork();
    if (child == 0) _exit(pause());
    int status;
    CHECK(child > 0 && kill(child, SIGTERM) == 0);
    CHECK(waitpid(child, &status, 0) == child && WTERMSIG(status) == SIGTERM);
}

PROBE(child_exec) {
    CHECK(system("sleep 0.3") == 0 && took(300));
}

PROBE(parent_id) {
    pid_t parent = getpid(), child = fork();
    if (child == 0) _exit(getppid() != parent);
    await_success(child);
}

static pid_t *reported_id;

static void report_id(void) {
    *reported_id = getpid();
}

PROBE(child_id) {
    reported_id = shared_memory();
    pthread_atfork(NULL, NULL, report_id);
    pid_t child = fork();
    if (child == 0) _exit(getpid() != *reported_id);
    await_success(child);
    CHECK(*reported_id == child);
}

PROBE(proc_of_own_id) {
    char path[40];
    snprintf(path, sizeof path, "/proc/%d/stat", getpid());
    CHECK(access(path, R_OK) == 0 && fopen(path, "r") != NULL);
}

PROBE(close_all) {
    pid_t child = fork();
    if (child == 0) {
        int high = dup2(STDOUT_FILENO, 1000);
        CHECK(close_range(3, ~0U, 0) == 0 && fcntl(high, F_GETFD) == -1);
        closefrom(3);
        for (int fd = 3; fd < 1024; fd++) close(fd);
        nap(100);
        _exit(0);
    }
    await_success(child);
}
