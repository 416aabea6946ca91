package tribunal.kafka;

/** Selects the records of transactions, like a consumer's {@code isolation.level}. */
public enum Isolation {
    /** Omits the records of aborted and open transactions. */
    READ_COMMITTED,
    /** Includes all records below the high watermark. */
    READ_UNCOMMITTED
}
