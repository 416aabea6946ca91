package benchmark;

import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.junit.platform.testkit.engine.EngineExecutionResults;

/** Runs two test classes alternately, each in a new JVM, and prints their times. See {@code kits/java/benchmark}. */
public final class Benchmark {
    private Benchmark() {}

    /**
     * The seconds that one run took.
     *
     * @param testClass the time from JUnit's start to the end of the last test, including the start of the broker and of Spring
     * @param process the life of the JVM, which also includes its start and the shutdown of Spring and of the broker
     */
    private record Times(double testClass, double process) {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        int rounds = Integer.parseInt(arguments[0]);
        List<Times> embedded = new ArrayList<>();
        List<Times> tribunal = new ArrayList<>();
        run(arguments[1]);
        run(arguments[2]);
        for (int round = 0; round < rounds; round++) {
            embedded.add(run(arguments[1]));
            tribunal.add(run(arguments[2]));
        }
        System.out.printf("median (range) of %d rounds%n%-12s %-24s %-24s ratio%n", rounds, "", "@EmbeddedKafka", "@EmbeddedTribunal");
        print("test class", embedded, tribunal, Times::testClass);
        print("whole JVM", embedded, tribunal, Times::process);
    }

    private static Times run(String testClass) throws IOException, InterruptedException {
        Path log = Path.of("run.log");
        Path result = Path.of("run.seconds");
        long start = System.nanoTime();
        int status = new ProcessBuilder("java", "-cp", System.getProperty("java.class.path"), Child.class.getName(), testClass,
                result.toString()).redirectErrorStream(true).redirectOutput(log.toFile()).start().waitFor();
        double process = (System.nanoTime() - start) / 1e9;
        if (status != 0) {
            throw new IllegalStateException(testClass + " failed:\n" + Files.readString(log));
        }
        return new Times(Double.parseDouble(Files.readString(result)), process);
    }

    private static void print(String name, List<Times> embedded, List<Times> tribunal, ToDoubleFunction<Times> time) {
        double[] before = embedded.stream().mapToDouble(time).sorted().toArray();
        double[] after = tribunal.stream().mapToDouble(time).sorted().toArray();
        System.out.printf("%-12s %-24s %-24s %.2f%n", name, describe(before), describe(after), median(after) / median(before));
    }

    private static String describe(double[] sorted) {
        return String.format("%.2f s (%.2f-%.2f)", median(sorted), sorted[0], sorted[sorted.length - 1]);
    }

    private static double median(double[] sorted) {
        return (sorted[(sorted.length - 1) / 2] + sorted[sorted.length / 2]) / 2;
    }

    /** Runs one test class and writes its time to a file. */
    public static final class Child {
        private Child() {}

        public static void main(String[] arguments) throws IOException {
            int status = 1;
            try {
                long start = System.nanoTime();
                EngineExecutionResults results = EngineTestKit.engine("junit-jupiter").selectors(selectClass(arguments[0])).execute();
                Files.writeString(Path.of(arguments[1]), Double.toString((System.nanoTime() - start) / 1e9));
                if (results.allEvents().failed().count() == 0 && results.testEvents().succeeded().count() > 0) {
                    status = 0;
                } else {
                    results.allEvents().debug();
                }
            } finally {
                // Spring closes its cached context in a shutdown hook.
                System.exit(status);
            }
        }
    }
}
