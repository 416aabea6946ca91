package tribunal.kafka;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.opentest4j.TestAbortedException;

/**
 * Evaluates the verdict after each test that uses a cluster. The JUnit and Spring integrations are built on this class.
 *
 * <p>A verdict covers the whole life of a cluster. If several tests share the cluster, the fixture remembers the failures that it has
 * seen, and fails a test only for new ones.
 */
public final class Fixture implements AutoCloseable {
    private static final int MAX_NAME_CHARS = 100;

    private final KafkaCluster cluster;
    private final boolean strict;
    private List<Verdict.Finding> earlierFailures = List.of();
    private List<Verdict.Finding> earlierDoubts = List.of();
    /** The options from before the running test, which are restored so that a test's expectations do not apply to the next test. */
    private VerdictOptions sharedOptions;
    /** The applications from before the running test, which keep running after it. */
    private List<Application> sharedApplications = List.of();
    private int runningTests;
    private String testName;
    private boolean closed;
    private boolean failed;
    /** The failure of a test that closed this fixture before it ended. */
    private AssertionError pending;
    /** The description of an optional outage that did not hit the application in the running test, or null. */
    private String missedOutage;

    /** Refers to JUnit's exception from a separate class, so that the fixture also loads without JUnit Jupiter. */
    private static final class Skip {
        static void because(String reason) {
            throw new TestAbortedException(reason);
        }
    }

    /**
     * Takes ownership of a cluster.
     *
     * @param strict whether unread records, scattered keys and an idle cluster are failures
     */
    public Fixture(KafkaCluster cluster, boolean strict) {
        this.cluster = cluster;
        this.strict = strict;
    }

    public KafkaCluster cluster() {
        return cluster;
    }

    /** Marks the start of a test. The name becomes part of the trace's file name. */
    public synchronized void beforeTest(String name) {
        testName = name;
        if (runningTests++ == 0) {
            sharedOptions = cluster.options().get();
            sharedApplications = cluster.applications();
        }
    }

    /** Like {@link #beforeTest}, for the last verdict of a shared cluster. All applications are stopped before that verdict. */
    public synchronized void beforeLastVerdict(String name) {
        beforeTest(name);
        sharedApplications = List.of();
    }

    /**
     * Stops the applications of the test that has just ended, and evaluates the verdict. If the verdict passes but an optional outage
     * did not hit the application, the test is aborted.
     *
     * @param failure the exception with which the test failed, or null. The report is attached to it as a suppressed exception.
     * @throws AssertionError if the test itself passed, but the verdict has a new failure or cannot be evaluated
     */
    public synchronized void afterTest(Throwable failure) {
        AssertionError error = closed ? pending : evaluate(failure != null);
        String skipReason = missedOutage;
        endTest();
        if (error != null) {
            if (failure == null) {
                throw error;
            }
            failure.addSuppressed(error);
        } else if (failure == null && skipReason != null) {
            Skip.because(skipReason);
        }
    }

    /** Ends a test that was aborted. The failures so far count against neither this test nor a later test. */
    public synchronized void afterAbortedTest() {
        try {
            cluster.stopApplicationsExcept(sharedApplications);
            if (cluster.hasOutageState()) {
                cluster.endOutages();
            }
            earlierFailures = baseline();
        } catch (TribunalException e) {
            // The cluster has stopped. The next test that uses it reports the error.
            failed = true;
        }
        endTest();
    }

    private void endTest() {
        pending = null;
        missedOutage = null;
        if (--runningTests == 0) {
            cluster.options().set(sharedOptions);
        }
    }

    public synchronized boolean isTestRunning() {
        return runningTests > 0;
    }

    /** Returns true if a test injected a fault, failed the verdict or stopped the cluster, so that other classes should not reuse it. */
    public synchronized boolean isDisturbed() {
        return closed || failed || cluster.faultInjected();
    }

    /** Stops the cluster. If a test is running, its verdict is evaluated first and is reported when the test ends. */
    @Override
    public synchronized void close() {
        if (!closed && runningTests > 0) {
            pending = evaluate(false);
        }
        closed = true;
        cluster.close();
    }

    /** Returns the error to report, or null. */
    private AssertionError evaluate(boolean testFailed) {
        // A test that timed out can leave its thread interrupted, and its trace is still needed.
        boolean interrupted = Thread.interrupted();
        try {
            cluster.stopApplicationsExcept(sharedApplications);
            VerdictOptions options = cluster.options().get();
            Verdict verdict = cluster.verdict(options, strict, null, false);
            List<Verdict.Finding> added = without(verdict.failures(), earlierFailures);
            boolean repeatsFailures = added.size() < verdict.failures().size();
            if (added.isEmpty() && !verdict.passed()) {
                added = without(verdict.doubts(), earlierDoubts);
            }
            earlierDoubts = verdict.doubts();
            AssertionError error = null;
            if (!added.isEmpty() || testFailed) {
                failed |= !added.isEmpty();
                String report = cluster.verdict(options, strict, tracePath(testName), true).report();
                error = new AssertionError(heading(added, repeatsFailures) + cluster.diagnostics() + "\n\n" + report.stripTrailing());
            }
            // An outage that has not fired must not hit the next test.
            if (cluster.hasOutageState()) {
                missedOutage = cluster.endOutages();
            }
            if (!verdict.passed() || !verdict.allowed().isEmpty()) {
                earlierFailures = baseline();
            }
            return error;
        } catch (TribunalException e) {
            failed = true;
            return new AssertionError("Tribunal could not evaluate the verdict. " + e.getMessage(), e);
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Returns the failures that a later test would inherit. They include allowed problems, but not this test's unmet expectations. */
    private List<Verdict.Finding> baseline() {
        return cluster.verdict(VerdictOptions.NONE, strict, null, false).failures();
    }

    private static String heading(List<Verdict.Finding> added, boolean repeatsFailures) {
        String heading = added.isEmpty() ? "Tribunal found no failure in this test."
                : "Tribunal's verdict failed: " + String.join("; ", added.stream().map(Verdict.Finding::summary).toList());
        return repeatsFailures ? heading + "\nThe report also lists failures of earlier tests that used this cluster." : heading;
    }

    /** Subtracts one occurrence at a time, so that a repetition of an earlier finding counts as new. */
    private static List<Verdict.Finding> without(List<Verdict.Finding> findings, List<Verdict.Finding> earlier) {
        List<Verdict.Finding> result = new ArrayList<>(findings);
        earlier.forEach(result::remove);
        return result;
    }

    private static Path tracePath(String test) {
        String directory = System.getProperty("tribunal.traces");
        if (directory == null) {
            boolean gradle = Files.exists(Path.of("build.gradle")) || Files.exists(Path.of("build.gradle.kts"));
            directory = gradle ? "build/tribunal" : "target/tribunal";
        }
        String name = test.replaceAll("[^A-Za-z0-9_]+", "-");
        // The random suffix separates repetitions, parallel JVMs and names that differ only in replaced characters.
        String suffix = Long.toString(ThreadLocalRandom.current().nextLong(1L << 40), Character.MAX_RADIX);
        return Path.of(directory, name.substring(0, Math.min(name.length(), MAX_NAME_CHARS)) + "-" + suffix + ".trace");
    }
}
