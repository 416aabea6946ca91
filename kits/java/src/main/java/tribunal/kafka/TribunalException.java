package tribunal.kafka;

/** Thrown if the cluster cannot start, has stopped or rejects a request, or if a {@link Simulation} cannot run. */
public final class TribunalException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final String code;

    TribunalException(String code, String message) {
        this(code, message, null);
    }

    TribunalException(String code, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
    }

    /**
     * Returns an error code of the control API, such as {@code timeout} or {@code invalid-fault}. The kit adds the codes
     * {@code startup-failed} and {@code interrupted}.
     */
    public String code() {
        return code;
    }
}
