#include "probe.h"

static int ends[2];
static char buffer[1000000];

static struct sockaddr_in loopback(int port) {
    return (struct sockaddr_in){AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {0}};
}

static int watch(int fd, uint32_t events) {
    int epoll = epoll_create1(0);
    CHECK(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = events}) == 0);
    return epoll;
}

// Reads until the end of the file, and returns the number of bytes.
static void *drain(void *fd) {
    char part[4096];
    intptr_t total = 0, count;
    while ((count = read(*(int *)fd, part, sizeof part)) > 0) total += count;
    return (void *)total;
}

PROBE(eventfd) {
    int fd = eventfd(0, 0);
    start(write_later, &fd);
    CHECK(read(fd, buffer, 8) == 8 && took(200));
}

PROBE(epoll_edge) {
    int fd = eventfd(0, EFD_NONBLOCK), epoll = watch(fd, EPOLLIN | EPOLLET);
    struct epoll_event event;
    start(write_later, &fd);
    CHECK(epoll_wait(epoll, &event, 1, LONG_TIMEOUT) == 1);
    CHECK(epoll_wait(epoll, &event, 1, 100) == 0 && took(300));
}

PROBE(epoll_before_connect) {
    const char api_versions[] = {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0};
    int fd = socket(AF_INET, SOCK_STREAM, 0), epoll = watch(fd, EPOLLIN);
    struct sockaddr_in broker = loopback(atoi(strchr(getenv("KAFKA_BOOTSTRAP_SERVERS"), ':') + 1));
    CHECK(connect(fd, &broker, sizeof broker) == 0);
    CHECK(write(fd, api_versions, sizeof api_versions) == sizeof api_versions);
    struct epoll_event event;
    CHECK(epoll_wait(epoll, &event, 1, LONG_TIMEOUT) == 1);
}

PROBE(select_remaining) {
    CHECK(pipe(ends) == 0);
    start(write_later, &ends[1]);
    fd_set readable;
    FD_ZERO(&readable);
    FD_SET(ends[0], &readable);
    struct timeval timeout = {100, 0};
    CHECK(select(ends[0] + 1, &readable, NULL, NULL, &timeout) == 1);
    CHECK(timeout.tv_sec > 0 && timeout.tv_sec < 100);
}

PROBE(select_interrupted) {
    int fd = eventfd(0, 0);
    fd_set readable;
    FD_ZERO(&readable);
    FD_SET(fd, &readable);
    interrupt_repeatedly(SA_RESTART);
    CHECK(select(fd + 1, &readable, NULL, NULL, NULL) == -1 && errno == EINTR);
    CHECK(FD_ISSET(fd, &readable));
}

PROBE(poll_interrupted) {
    interrupt_repeatedly(SA_RESTART);
    CHECK(poll(NULL, 0, LONG_TIMEOUT) == -1 && errno == EINTR);
}

PROBE(poll_closed) {
    struct pollfd closed = {777, POLLIN, 0};
    CHECK(poll(&closed, 1, LONG_TIMEOUT) == 1 && closed.revents == POLLNVAL);
}

PROBE(read_nothing) {
    CHECK(pipe(ends) == 0 && read(ends[0], buffer, 0) == 0);
}

PROBE(write_large) {
    CHECK(pipe(ends) == 0);
    pthread_t reader = start(drain, &ends[0]);
    CHECK(write(ends[1], buffer, sizeof buffer) == sizeof buffer);
    close(ends[1]);
    CHECK(join(reader) == sizeof buffer);
}

PROBE(writev_blocking) {
    struct iovec parts[] = {{buffer, 4}, {buffer, 5000}};
    CHECK(pipe(ends) == 0 && writev(ends[1], parts, 2) == 5004);
}

PROBE(sendmsg_blocking) {
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    pthread_t reader = start(drain, &ends[0]);
    struct iovec parts[] = {{buffer, sizeof buffer}, {buffer, 4}};
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    CHECK(sendmsg(ends[1], &message, 0) == sizeof buffer + 4);
    close(ends[1]);
    CHECK(join(reader) == sizeof buffer + 4);
}

PROBE(write_datagram) {
    socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends);
    CHECK(write(ends[1], buffer, 10000) == 10000);
    CHECK(recv(ends[0], buffer, sizeof buffer, MSG_WAITALL) == 10000);
}

PROBE(recv_waitall) {
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    CHECK(write(ends[1], "ab", 2) == 2);
    start(write_later, &ends[1]);
    CHECK(recv(ends[0], buffer, 10, MSG_WAITALL) == 10 && memcmp(buffer, "ab\1", 3) == 0);
}

PROBE(recv_timeout) {
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    struct timeval timeout = {0, 300000};
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    CHECK(recv(ends[0], buffer, 4, 0) == -1 && errno == EAGAIN && took(300));
}

PROBE(own_port) {
    int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = loopback(0), peer;
    socklen_t length = sizeof address;
    CHECK(bind(listener, &address, length) == 0 && listen(listener, 1) == 0);
    getsockname(listener, &address, &length);
    CHECK(bind(client, &address, length) == -1 && errno == EADDRINUSE);
    CHECK(connect(client, &address, length) == 0);
    int server = accept(listener, &peer, &length);
    CHECK(getsockname(client, &address, &length) == 0 && memcmp(&address, &peer, length) == 0);
    start(write_later, &client);
    CHECK(read(server, buffer, 8) == 8 && took(200));
}

PROBE(own_unix_socket) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    struct sockaddr_un address = {AF_UNIX, "probe.sock"};
    CHECK(bind(listener, &address, sizeof address) == 0 && listen(listener, 1) == 0);
    CHECK(connect(client, &address, sizeof address) == 0);
    unlink(address.sun_path);
}
