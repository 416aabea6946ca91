package tribunal.kafka;

import java.nio.file.Path;
import java.util.List;

/**
 * The evaluation of everything that the clients have done so far.
 *
 * @param allowed the problems that occurred but were allowed
 * @param doubts the signs that the test exercised less than its author intended
 * @param report the text to show to the user
 * @param trace the saved trace, or null
 * @param watch the command that opens the saved trace at the first failure, or null
 * @param diagnosis the incidents of a test that did not pass, with the most severe one first
 */
public record Verdict(
        Status status,
        List<Finding> failures,
        List<Finding> allowed,
        List<Finding> doubts,
        List<Finding> warnings,
        List<Finding> notTested,
        String report,
        Path trace,
        String watch,
        List<Incident> diagnosis) {

    /** Creates a verdict without a diagnosis. */
    public Verdict(Status status, List<Finding> failures, List<Finding> allowed, List<Finding> doubts, List<Finding> warnings,
            List<Finding> notTested, String report, Path trace, String watch) {
        this(status, failures, allowed, doubts, warnings, notTested, report, trace, watch, List.of());
    }

    /** Returns whether the status is {@link Status#PASSED}. */
    public boolean passed() {
        return status == Status.PASSED;
    }

    /** Throws an {@link AssertionError} with the report unless the verdict passed. */
    public void assertPassed() {
        if (!passed()) {
            throw new AssertionError(report);
        }
    }

    /** The result of a verdict. */
    public enum Status {
        PASSED,
        FAILED,
        /** No check failed, but the verdict has doubts. */
        NO_VERDICT
    }

    /** An entry of a verdict. Every component except the summary can be null. */
    public record Finding(String check, String kind, String summary, String detail, String subject, Long step) {}

    /**
     * A problem that a client experienced.
     *
     * @param rule the name of the cause, or null if the cause is unknown
     * @param cause the explanation of the rule, or null
     * @param advice a change to the application, or null
     * @param settings the suggested settings, which no rerun has confirmed
     * @param text the whole explanation for the user
     */
    public record Incident(
            String kind, String subject, String symptom, String rule, String cause, String advice, List<String> settings, String text) {}
}
