#include "probe.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER;
static atomic_bool is_held;

static pthread_mutex_t *shared_mutex(void) {
    pthread_mutex_t *shared = shared_memory();
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutex_init(shared, &attributes);
    return shared;
}

PROBE(cond_timeout) {
    struct timespec deadline = after(CLOCK_REALTIME, 300);
    pthread_mutex_lock(&mutex);
    CHECK(pthread_cond_timedwait(&condition, &mutex, &deadline) == ETIMEDOUT && took(300));
    CHECK(pthread_mutex_trylock(&mutex) == EBUSY);
}

PROBE(cond_monotonic) {
    struct timespec deadline = after(CLOCK_MONOTONIC, 300);
    pthread_mutex_lock(&mutex);
    CHECK(pthread_cond_clockwait(&condition, &mutex, CLOCK_MONOTONIC, &deadline) == ETIMEDOUT);
    CHECK(took(300));
}

PROBE(cond_clock_attribute) {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&condition, &attributes);
    struct timespec deadline = after(CLOCK_MONOTONIC, 300);
    pthread_mutex_lock(&mutex);
    CHECK(pthread_cond_timedwait(&condition, &mutex, &deadline) == ETIMEDOUT && took(300));
}

PROBE(cond_shared) {
    pthread_mutex_t *lock = shared_mutex();
    pthread_cond_t *shared = shared_memory();
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_cond_init(shared, &attributes);
    pthread_mutex_lock(lock);
    if (fork() == 0) {
        nap(300);
        pthread_mutex_lock(lock);
        pthread_cond_signal(shared);
        _exit(pthread_mutex_unlock(lock));
    }
    CHECK(pthread_cond_wait(shared, lock) == 0 && took(300));
}

PROBE(mutex_errorcheck) {
    pthread_mutex_t checked = PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP;
    CHECK(pthread_cond_wait(&condition, &checked) == EPERM);
    pthread_mutex_lock(&checked);
    CHECK(pthread_mutex_lock(&checked) == EDEADLK);
}

static void *exit_with_mutex(void *unused) {
    pthread_mutex_lock(&mutex);
    is_held = true;
    nap(100);
    return unused;
}

PROBE(mutex_robust) {
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(&mutex, &attributes);
    start(exit_with_mutex, NULL);
    while (!is_held) nap(1);
    CHECK(pthread_mutex_lock(&mutex) == EOWNERDEAD && took(100));
}

PROBE(mutex_shared) {
    pthread_mutex_t *lock = shared_mutex();
    pthread_mutex_lock(lock);
    pid_t child = fork();
    if (child == 0) _exit(pthread_mutex_lock(lock));
    nap(300);
    pthread_mutex_unlock(lock);
    await_success(child);
    CHECK(took(300));
}

static void *hold_rwlock(void *unused) {
    pthread_rwlock_wrlock(&rwlock);
    CHECK(pthread_rwlock_rdlock(&rwlock) == EDEADLK);
    is_held = true;
    nap(200);
    pthread_rwlock_unlock(&rwlock);
    return unused;
}

PROBE(rwlock_clock) {
    start(hold_rwlock, NULL);
    while (!is_held) nap(1);
    struct timespec deadline = after(CLOCK_MONOTONIC, LONG_TIMEOUT);
    CHECK(pthread_rwlock_clockrdlock(&rwlock, CLOCK_MONOTONIC, &deadline) == 0 && took(200));
}

PROBE(semaphore_shared) {
    sem_t *semaphore = shared_memory();
    sem_init(semaphore, true, 0);
    if (fork() == 0) {
        nap(300);
        _exit(sem_post(semaphore));
    }
    CHECK(sem_wait(semaphore) == 0 && took(300));
}

PROBE(futex_changed) {
    int word = 1;
    CHECK(syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, NULL) == -1 && errno == EAGAIN);
}

static void set_flag(void *flag) {
    *(bool *)flag = true;
}

static void *exit_early(void *flag) {
    pthread_cleanup_push(set_flag, flag);
    nap(1);
    pthread_exit((void *)7);
    pthread_cleanup_pop(false);
}

PROBE(thread_exit) {
    bool is_cleaned_up = false;
    CHECK(join(start(exit_early, &is_cleaned_up)) == 7 && is_cleaned_up);
}

PROBE(thread_timedjoin) {
    pthread_mutex_lock(&mutex);
    pthread_t thread = start(exit_with_mutex, NULL);
    struct timespec deadline = after(CLOCK_REALTIME, 50);
    CHECK(pthread_timedjoin_np(thread, NULL, &deadline) == ETIMEDOUT && took(50));
    pthread_mutex_unlock(&mutex);
    join(thread);
}

PROBE(errno_kept) {
    pthread_t thread = start(hold_rwlock, NULL);
    errno = 77;
    pthread_mutex_lock(&mutex);
    pthread_mutex_unlock(&mutex);
    nap(1);
    seconds(CLOCK_MONOTONIC);
    join(thread);
    CHECK(errno == 77);
}

PROBE(rand_r) {
    static _Thread_local unsigned first = 1;
    unsigned second = 1;
    CHECK(rand_r(&first) == rand_r(&second));
}
