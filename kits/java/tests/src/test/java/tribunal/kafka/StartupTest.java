package tribunal.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StartupTest {
    @TempDir Path directory;

    @Test
    void aMissingProgramIsNamed() {
        assertThatThrownBy(KafkaCluster.builder().program(directory.resolve("absent"))::start)
                .hasMessageContainingAll("absent is not an executable file", "`program` option");
    }

    @Test
    void anOlderProgramShowsItsError() throws IOException {
        assertThatThrownBy(script("echo 'unexpected argument --fixture' >&2; exit 2")::start)
                .hasMessageContainingAll("exited with status 2", "unexpected argument --fixture", "TRIBUNAL_PROGRAM");
    }

    @Test
    void aProgramThatPrintsGarbageIsStopped() throws IOException {
        assertThatThrownBy(script("echo hello; exec sleep 60")::start).hasMessageContaining("printed `hello`");
        assertThat(ProcessHandle.current().children()).noneMatch(child -> child.info().command().orElse("").endsWith("sleep"));
    }

    @Test
    void aProgramThatHangsTimesOut() throws IOException {
        assertThatThrownBy(script("exec sleep 60").startupTimeout(Duration.ofMillis(100))::start).hasMessageContaining("was not ready");
    }

    @Test
    void anUnknownBrokerPropertyIsAnError() {
        assertThatThrownBy(KafkaCluster.builder().config("num.partitons", 2)::start).hasMessageContaining("num.partitons");
    }

    @Test
    void anUnsupportedPlatformNamesTheAlternative() {
        assertThatThrownBy(() -> Program.extract("aix-ppc64", directory)).hasMessageContainingAll("aix-ppc64", "TRIBUNAL_PROGRAM");
    }

    @Test
    void aTruncatedProgramInTheCacheIsReplaced() throws IOException {
        Path program = Program.extract(Program.platform(), directory);
        long size = Files.size(program);
        Files.writeString(program, "truncated");
        assertThat(Program.extract(Program.platform(), directory)).isEqualTo(program).hasSize(size);
    }

    @Test
    void aClusterOutlivesTheThreadThatStartedIt() throws Exception {
        FutureTask<KafkaCluster> start = new FutureTask<>(KafkaCluster::start);
        Thread thread = new Thread(start);
        thread.start();
        thread.join();
        try (KafkaCluster kafka = start.get()) {
            kafka.createTopic("orders");
            assertThat(kafka.topics()).containsExactly("orders");
        }
    }

    @Test
    void parallelJvmsShareOneCopyAndKillingThemStopsTheirClusters() throws Exception {
        List<Process> jvms = new ArrayList<>();
        try {
            for (int i = 0; i < 3; i++) {
                jvms.add(new ProcessBuilder(child("start")).redirectErrorStream(true).start());
            }
            for (Process jvm : jvms) {
                ProcessHandle server = ProcessHandle.of(Long.parseLong(jvm.inputReader().readLine())).orElseThrow();
                jvm.destroyForcibly();
                // An exited process has no command, even if it remains a zombie in a container without an init process.
                long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
                while (server.info().command().isPresent()) {
                    assertThat(deadline - System.nanoTime()).as("the server exits").isPositive();
                    Thread.sleep(10);
                }
            }
        } finally {
            jvms.forEach(Process::destroyForcibly);
        }
        try (Stream<Path> files = Files.walk(directory)) {
            assertThat(files.filter(Files::isRegularFile)).hasSize(1);
        }
    }

    @Test
    void aProgramAttachesToTheClusterOfTribunalTest() throws Exception {
        List<String> command = new ArrayList<>(List.of(Program.find(null).toString(), "test", "--allow", "idle", "--"));
        command.addAll(child("attach"));
        Process test = new ProcessBuilder(command).directory(directory.toFile()).redirectErrorStream(true).start();
        assertThat(test.inputReader().lines()).anyMatch(line -> line.contains("attached to 3 brokers"));
        test.waitFor();
        assertThatThrownBy(KafkaCluster::attach).hasMessageContaining("TRIBUNAL_CONTROL is not set");
    }

    private ClusterBuilder script(String body) throws IOException {
        Path program = Files.writeString(directory.resolve("program"), "#!/bin/sh\n" + body + "\n");
        assertThat(program.toFile().setExecutable(true)).isTrue();
        return KafkaCluster.builder().program(program);
    }

    /** The class path has only the kit's jar and the tests, which shows that the client needs no other library. */
    private List<String> child(String mode) throws Exception {
        String classPath = location(KafkaCluster.class) + ":" + location(Child.class);
        return List.of("java", "-XX:TieredStopAtLevel=1", "-Dtribunal.cache=" + directory, "-cp", classPath, Child.class.getName(), mode);
    }

    private static Path location(Class<?> type) throws Exception {
        return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI());
    }

    static final class Child {
        public static void main(String[] arguments) throws IOException {
            if (arguments[0].equals("attach")) {
                System.out.println("attached to " + KafkaCluster.attach().brokers().size() + " brokers");
            } else {
                System.out.println(KafkaCluster.start().pid());
                System.in.read();
            }
        }
    }
}
