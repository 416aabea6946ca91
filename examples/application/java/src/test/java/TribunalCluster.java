import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.Socket;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** A simulated Kafka cluster for as long as a test needs it. */
final class TribunalCluster implements AutoCloseable {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Process served;
    private final Socket control;
    private final BufferedReader answers;
    final String bootstrapServers;

    TribunalCluster() throws IOException {
        served = new ProcessBuilder("tribunal", "serve", "--port", "0", "--no-prompt", "--control", "0")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        BufferedReader lines = served.inputReader();
        String[] address = read(lines, "control: ").split(":");
        bootstrapServers = read(lines, "ready: bootstrap.servers=");
        control = new Socket(address[0], Integer.parseInt(address[1]));
        answers = new BufferedReader(new java.io.InputStreamReader(control.getInputStream()));
    }

    private static String read(BufferedReader lines, String label) throws IOException {
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            if (line.startsWith(label)) {
                return line.substring(label.length());
            }
        }
        throw new IOException("tribunal serve exited before it was ready");
    }

    /** Runs a line of the prompt, such as {@code crash leader(orders-0)}, and returns what it prints. */
    String command(String line) throws IOException {
        control.getOutputStream().write((JSON.writeValueAsString(Map.of("command", line)) + "\n").getBytes());
        JsonNode answer = JSON.readTree(answers.readLine());
        if (!answer.get("ok").asBoolean()) {
            throw new IllegalArgumentException(answer.get("text").asText());
        }
        return answer.get("text").asText();
    }

    @Override
    public void close() throws IOException {
        control.close();
        served.destroy();
        try {
            served.waitFor(10, TimeUnit.SECONDS);
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
        }
    }
}
