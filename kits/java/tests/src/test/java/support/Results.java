package support;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.testkit.engine.EngineExecutionResults;
import org.junit.platform.testkit.engine.EngineTestKit;

/**
 * The results of sample test classes, most of which fail on purpose. The samples are nested classes, which Surefire does not run.
 *
 * @param failures the exception of each failed test or class, by its display name without parameters
 * @param errors the text that was printed to standard error
 */
public record Results(long passed, Map<String, Throwable> failures, String errors) {
    /** Runs the classes, and the methods of each class, in alphabetical order. */
    public static Results run(Class<?>... samples) {
        PrintStream original = System.err;
        ByteArrayOutputStream errors = new ByteArrayOutputStream();
        System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
        EngineExecutionResults results;
        try {
            results = EngineTestKit.engine("junit-jupiter")
                    .configurationParameter("junit.jupiter.testmethod.order.default", "org.junit.jupiter.api.MethodOrderer$MethodName")
                    .configurationParameter("junit.jupiter.testclass.order.default", "org.junit.jupiter.api.ClassOrderer$ClassName")
                    .selectors(Arrays.stream(samples).map(DiscoverySelectors::selectClass).toArray(DiscoverySelector[]::new))
                    .execute();
        } finally {
            System.setErr(original);
        }
        Map<String, Throwable> failures = new LinkedHashMap<>();
        results.allEvents().failed().stream().forEach(event -> failures.put(
                event.getTestDescriptor().getDisplayName().replaceAll("\\(.*|.*\\$", ""),
                event.getRequiredPayload(TestExecutionResult.class).getThrowable().orElseThrow()));
        return new Results(results.testEvents().succeeded().count(), failures, errors.toString(StandardCharsets.UTF_8));
    }

    /** Asserts the number of tests that passed, and the names of all tests that failed. */
    public Results expect(int passedTests, String... failedTests) {
        assertThat(failures.keySet()).as("%s", failures).containsExactlyInAnyOrder(failedTests);
        assertThat(passed).isEqualTo(passedTests);
        return this;
    }

    /** Returns the message of a test that failed with an assertion error, which build tools report as a failure and not as an error. */
    public String message(String test) {
        assertThat(failures.get(test)).isInstanceOf(AssertionError.class);
        return failures.get(test).getMessage();
    }
}
