package tribunal.kafka;

/** Gives the tests in other packages access to a cluster's process. */
public final class Processes {
    private Processes() {}

    public static boolean isAlive(KafkaCluster kafka) {
        return ProcessHandle.of(kafka.pid()).isPresent();
    }

    public static void kill(KafkaCluster kafka) {
        ProcessHandle.of(kafka.pid()).orElseThrow().destroyForcibly();
    }
}
