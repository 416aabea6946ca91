package tribunal.differential;

import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends the records of a workload. Like the simulated application, it aborts after an error and replaces a failed producer. */
final class WorkloadProducer implements Runnable {
    private static final int RECORDS_PER_TRANSACTION = 4;

    private final Map<String, Object> settings;
    private final boolean isLogged;
    private final boolean isTransactional;
    private KafkaProducer<String, String> producer;
    private int openRecords;
    private volatile boolean hasFailedSend;

    WorkloadProducer(Map<String, Object> settings, boolean isLogged) {
        this.settings = settings;
        this.isLogged = isLogged;
        isTransactional = settings.containsKey("transactional.id");
    }

    @Override
    public void run() {
        create();
        for (int record = 0; record < Workload.RECORDS; record++) {
            Workload.sleepUntil(Workload.FIRST_SEND_MS + record * Workload.SEND_INTERVAL_MS);
            if (isTransactional) {
                sendInTransaction(record);
            } else {
                send(record);
            }
        }
    }

    private void create() {
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        if (isTransactional) {
            call(producer::initTransactions);
        }
    }

    private void sendInTransaction(int record) {
        if (hasFailedSend) {
            abort();
        }
        if (openRecords == 0 && !call(producer::beginTransaction)) {
            abort();
            producer.beginTransaction();
        }
        send(record);
        openRecords++;
        if (openRecords == RECORDS_PER_TRANSACTION || record == Workload.RECORDS - 1) {
            openRecords = 0;
            if (!call(producer::commitTransaction)) {
                abort();
            }
        }
    }

    private void abort() {
        if (!call(producer::abortTransaction)) {
            producer.close(Duration.ZERO);
            create();
        }
        openRecords = 0;
        hasFailedSend = false;
    }

    /** Makes a transactional call, which must be repeated after a timeout. Returns whether it succeeded. */
    private boolean call(Runnable call) {
        while (true) {
            try {
                call.run();
                return true;
            } catch (KafkaException | IllegalStateException error) {
                Workload.log("shop", "transaction-error");
                if (!(error instanceof TimeoutException)) {
                    return false;
                }
            }
        }
    }

    private void send(int record) {
        try {
            producer.send(new ProducerRecord<>("orders", record % 2, null, String.valueOf(record)), (stored, error) -> report(record, error));
        } catch (KafkaException | IllegalStateException error) {
            report(record, error);
        }
    }

    private void report(int record, Exception error) {
        hasFailedSend |= error != null;
        if (isLogged) {
            Workload.log("shop", error == null ? "acknowledged " + record : "send-error " + Workload.name(error));
        }
    }
}
