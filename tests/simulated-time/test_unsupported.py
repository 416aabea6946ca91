"""A program that cannot run in simulated time gets a message that names the cause and the command for real time."""

import subprocess

import pytest
from conftest import python, run, write


def compiled(source, *options):
    subprocess.run(["gcc", "-o", "program", write("program.c", source), "-pthread", *options], check=True)
    return ["./program"]


def assert_rejected(command, cause):
    result = run("--simulated-time --instances 2", command)
    assert result.status == 2
    assert cause in " ".join(result.text.split())
    assert "test --instances 2 --" in result.text


def test_a_static_program():
    assert_rejected(compiled("int main(void) { return 0; }", "-static"), "is statically linked")


@pytest.mark.parametrize("prefix", [[], ["sh", "-c", '"$0"; true']], ids=["directly", "from a shell"])
def test_a_go_program(prefix):
    source = 'package main\nimport "time"\nfunc main() { time.Sleep(20 * time.Second) }'
    subprocess.run(["go", "build", "-o", "program", write("program.go", source)], check=True)
    assert_rejected([*prefix, "./program"], "is a Go program")


def test_a_busy_loop():
    source = """
        #include <pthread.h>
        static volatile int done;
        static void *finish(void *it) { done = 1; return it; }
        int main(void) { pthread_t thread; pthread_create(&thread, 0, finish, 0); while (!done) {} }
    """
    assert_rejected(compiled(source), "busy loop")


def test_an_unsupported_call():
    assert_rejected(compiled("#include <sys/timerfd.h>\nint main(void) { return timerfd_create(1, 0) < 0; }"), "timerfd_create")


def test_a_cleared_environment():
    assert_rejected(["env", "-i", "sleep", "20"], "was started without")


def test_a_loop_that_reads_the_clock_is_no_obstacle():
    result = run("--simulated-time", python("import time\nend = time.time() + 2\nwhile time.time() < end: pass\nprint('done')"))
    assert "app1 | done" in result.text
    assert "nothing was tested" in result.text


def test_a_sleep_that_bypasses_the_library():
    source = """
        #include <dlfcn.h>
        int main(void) {
            unsigned (*sleep)(unsigned) = dlsym(dlopen("libc.so.6", RTLD_NOW), "sleep");
            for (int round = 0; round < 60; round++) sleep(1);
        }
    """
    assert_rejected(compiled(source), "waited in real time in the system call clock_nanosleep")


def test_a_read_inside_libc_that_never_returns():
    source = """
        #include <stdio.h>
        #include <unistd.h>
        int main(void) { int ends[2]; return pipe(ends) || fgetc(fdopen(ends[0], "r")); }
    """
    assert_rejected(compiled(source), "is blocked in the system call read")
