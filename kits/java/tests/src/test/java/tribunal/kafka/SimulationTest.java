package tribunal.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import tribunal.kafka.Simulation.Guarantee;

/** Tests {@link Simulation} with shell scripts, which start much faster than a JVM. */
@EnabledOnOs(value = OS.LINUX, disabledReason = "simulated time requires Linux with glibc")
@Timeout(60)
class SimulationTest {
    @TempDir
    Path directory;

    private Simulation shell(String script) {
        return new Simulation("sh", "-c", script).directory(directory).seeds(1, 2);
    }

    @Test
    void passes() throws IOException {
        Files.writeString(directory.resolve("orders.txt"), "cup\nplate\n");
        String report = shell(": >'" + directory + "/done'; exec sleep 1000").baseline(false).input("orders", Path.of("orders.txt"))
                .before("rm -f done").verify("ls done").options("--allow", "idle").assertPassed();
        assertThat(report).contains("PASSED", "2 records");
    }

    @Test
    void aFailureHasTheReport() {
        Simulation simulation = shell("exit $STATUS").env("STATUS", "7").input("orders", 3)
                .guarantee(Guarantee.EXACTLY_ONCE, Guarantee.ORDER);
        assertThatThrownBy(simulation::assertPassed).isInstanceOf(AssertionError.class)
                .hasMessageContaining("FAILED: without any fault, app1 exited with status 7");
    }

    @Test
    void noVerdictFails() {
        Simulation simulation = shell("exec sleep 1000").baseline(false).input("orders", 3).outages("rejected-commit")
                .options("--allow", "idle");
        assertThatThrownBy(simulation::assertPassed).isInstanceOf(AssertionError.class).hasMessageContaining("NO VERDICT");
    }

    @Test
    void anInvalidTestIsAnError() {
        assertThatThrownBy(shell("").options("--nonesuch")::assertPassed).isInstanceOf(TribunalException.class)
                .hasMessageContaining("--nonesuch");
        assertThatThrownBy(shell("").program(Path.of("/bin/true"))::assertPassed).isInstanceOf(TribunalException.class)
                .hasMessageContaining("did not write a verdict");
    }

    @Test
    void anInterruptionStopsTheApplication() throws Exception {
        Path pid = directory.resolve("pid");
        // In simulated time, `$$` is not the real process ID. The short sleeps make the run last for minutes.
        Simulation simulation = shell("read pid _ </proc/self/stat; echo $pid >'" + pid + "'; while :; do sleep 0.001; done")
                .input("orders", 3);
        FutureTask<String> test = new FutureTask<>(simulation::assertPassed);
        Thread thread = new Thread(test);
        thread.start();
        try {
            while (pid.toFile().length() == 0 && !test.isDone()) {
                Thread.sleep(50);
            }
        } finally {
            thread.interrupt();
        }
        assertThatThrownBy(test::get).hasCauseInstanceOf(TribunalException.class).hasMessageContaining("interrupted");
        assertThat(Path.of("/proc", Files.readString(pid).strip(), "exe")).doesNotExist();
    }
}
