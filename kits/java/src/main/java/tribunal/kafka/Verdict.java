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
        String watch) {

    /** Returns true unless the status is {@link Status#FAILED}. */
    public boolean passed() {
        return status != Status.FAILED;
    }

    /** Throws an {@link AssertionError} with the report if the verdict failed. */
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
}
