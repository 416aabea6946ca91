package tribunal.kafka;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.NodeList;
import org.xml.sax.SAXException;

/**
 * Tests a command with {@code tribunal test --simulated-time}, which requires Linux with glibc. Each setter changes and returns this
 * object, and {@link #assertPassed()} runs the test.
 */
public final class Simulation {
    /** What the comparison with the baseline demands of the output. */
    public enum Guarantee { AT_LEAST_ONCE, EXACTLY_ONCE, ORDER }

    private static final int EXIT_TIMEOUT_SECONDS = 5;
    private static final int NO_VERDICT = 3;

    private final List<String> command;
    private final List<String> arguments = new ArrayList<>();
    private final Map<String, String> settings = new LinkedHashMap<>();
    private final Map<String, String> env = new LinkedHashMap<>();
    private boolean baseline = true;
    private Path directory = Path.of("");
    private Path program;

    /** Creates a test of the application that this command starts. */
    public Simulation(String... command) {
        this.command = List.of(command);
    }

    /** Writes this many generated records to a topic. */
    public Simulation input(String topic, int records) {
        return options("--input=" + topic + "=" + records);
    }

    /** Writes the lines of a file to a topic. */
    public Simulation input(String topic, Path file) {
        // The prefix keeps a numeric file name from being read as a number of records.
        return options("--input=" + topic + "=" + Path.of(".").resolve(file));
    }

    /** Sets whether a run without faults defines the expected output, which is the default. */
    public Simulation baseline(boolean enabled) {
        baseline = enabled;
        return this;
    }

    /** Runs the seeds from {@code start} up to but not including {@code end}. */
    public Simulation seeds(long start, long end) {
        return set("--seeds", start + ".." + end);
    }

    /** Selects outages by name, or {@code standard}, {@code all} or {@code none}. */
    public Simulation outages(String... names) {
        return set("--outages", String.join(",", names));
    }

    /** Sets the guarantees to check. The default is {@link Guarantee#AT_LEAST_ONCE}. */
    public Simulation guarantee(Guarantee... guarantees) {
        String names = String.join(",", Stream.of(guarantees).map(Guarantee::name).toList());
        return set("--guarantee", names.toLowerCase(Locale.ROOT).replace('_', '-'));
    }

    /** Sets a command that resets external state before each run. */
    public Simulation before(String commandLine) {
        return set("--before", commandLine);
    }

    /** Sets a command that must fail before the application has run, and succeed after each run. */
    public Simulation verify(String commandLine) {
        return set("--verify", commandLine);
    }

    /** Sets the working directory, at which relative paths in the arguments and in the report start. */
    public Simulation directory(Path path) {
        directory = path;
        return this;
    }

    /** Adds an environment variable. */
    public Simulation env(String variable, String value) {
        env.put(variable, value);
        return this;
    }

    /** Adds further arguments of {@code tribunal test}, such as {@code "--instances", "2"}. */
    public Simulation options(String... options) {
        arguments.addAll(List.of(options));
        return this;
    }

    /** Sets the {@code tribunal} program. The default is {@code TRIBUNAL_PROGRAM}, or else the program in the jar. */
    public Simulation program(Path path) {
        program = path;
        return this;
    }

    private Simulation set(String option, String value) {
        settings.put(option, value);
        return this;
    }

    /**
     * Runs the test, and returns the report if the verdict is PASSED.
     *
     * @throws AssertionError with the report, for FAILED and NO VERDICT
     * @throws TribunalException if the test could not run, or if the thread was interrupted
     */
    public String assertPassed() {
        if (!Program.platform().startsWith("linux")) {
            throw new TribunalException("startup-failed", "Simulated time requires Linux with glibc. Skip this test on other platforms.");
        }
        Path found = Program.find(program);
        try (var junit = new TemporaryFile(".xml"); var log = new TemporaryFile(".txt")) {
            int status = run(commandLine(found, junit.path), log.path);
            String report = new String(Files.readAllBytes(log.path), StandardCharsets.UTF_8).stripTrailing();
            String verdict = readVerdict(junit.path);
            if ((status > 1 && status != NO_VERDICT) || "error".equals(verdict)) {
                throw new TribunalException("startup-failed", found + " exited with status " + status + ".\n" + report);
            }
            if (verdict == null) {
                throw new TribunalException("startup-failed",
                        found + " did not write a verdict. Use a Tribunal release that supports `test --junit`.\n" + report);
            }
            if (status != 0 || !verdict.equals("passed")) {
                throw new AssertionError(report);
            }
            return report;
        } catch (IOException e) {
            throw new TribunalException("startup-failed", "The simulation could not run: " + e, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new TribunalException("interrupted", "The thread was interrupted during the simulation.", e);
        }
    }

    private List<String> commandLine(Path found, Path junit) {
        List<String> line = new ArrayList<>(List.of(found.toString(), "test", "--simulated-time", "--junit=" + junit));
        if (baseline) {
            line.add("--baseline");
        }
        settings.forEach((option, value) -> line.add(option + "=" + value));
        line.addAll(arguments);
        line.add("--");
        line.addAll(command);
        return line;
    }

    private int run(List<String> line, Path log) throws IOException, InterruptedException {
        ProcessBuilder builder = new ProcessBuilder(line).directory(directory.toAbsolutePath().toFile());
        builder.redirectInput(new File("/dev/null")).redirectOutput(log.toFile()).redirectErrorStream(true);
        builder.environment().putAll(env);
        Process process = builder.start();
        try {
            // If the JVM exits or is killed, no cleanup runs. The watchdog then reaches the end of its input and stops Tribunal.
            Process watchdog = new ProcessBuilder("/bin/sh", "-c", "read _; kill " + process.pid()).start();
            try {
                return process.waitFor();
            } finally {
                watchdog.destroyForcibly();
            }
        } finally {
            // SIGTERM lets Tribunal stop the application's processes first.
            process.destroy();
            if (!process.waitFor(EXIT_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                process.destroyForcibly().waitFor();
            }
        }
    }

    /** Returns {@code passed}, {@code failure}, {@code skipped} or {@code error}, or null if the file contains no verdict. */
    private static String readVerdict(Path junit) throws IOException {
        if (junit.toFile().length() == 0) {
            return null;
        }
        NodeList cases;
        try {
            cases = DocumentBuilderFactory.newDefaultInstance().newDocumentBuilder().parse(junit.toFile()).getElementsByTagName("testcase");
        } catch (ParserConfigurationException | SAXException e) {
            return null;
        }
        for (int i = 0; i < cases.getLength(); i++) {
            Element testCase = (Element) cases.item(i);
            if (testCase.getAttribute("name").equals("verdict")) {
                Node child = testCase.getElementsByTagName("*").item(0);
                return child == null ? "passed" : child.getNodeName();
            }
        }
        return null;
    }

    private static final class TemporaryFile implements AutoCloseable {
        final Path path;

        TemporaryFile(String suffix) throws IOException {
            path = Files.createTempFile("tribunal-", suffix).toAbsolutePath();
        }

        @Override
        public void close() throws IOException {
            Files.deleteIfExists(path);
        }
    }
}
