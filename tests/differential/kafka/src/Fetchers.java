package tribunal.differential;

import java.util.ArrayList;
import java.util.List;
import kafka.server.BlockingSend;
import kafka.server.RemoteLeaderEndPoint;
import kafka.server.ReplicaFetcherManager;
import kafka.server.ReplicaFetcherThread;
import kafka.server.ReplicaManager;
import kafka.server.ReplicationQuotaManager;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.FetchSessionHandler;
import org.apache.kafka.common.errors.DisconnectException;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.server.network.BrokerEndPoint;

/** Kafka's replica fetchers. Their threads never start, and the cluster runs one iteration at a time. */
final class Fetchers extends ReplicaFetcherManager {
    private final List<ReplicaFetcherThread> threads = new ArrayList<>();
    private final Cluster cluster;
    private final ReplicationQuotaManager quota;

    Fetchers(Cluster cluster, ReplicaManager replicas, Metrics metrics, ReplicationQuotaManager quota) {
        super(replicas.config(), replicas, metrics, cluster.loop, quota, replicas.metadataCache()::metadataVersion, replicas.brokerEpochSupplier());
        this.cluster = cluster;
        this.quota = quota;
    }

    void fetch() {
        threads.removeIf(ReplicaFetcherThread::isShutdownInitiated);
        threads.forEach(ReplicaFetcherThread::doWork);
    }

    @Override
    public ReplicaFetcherThread createFetcherThread(int number, BrokerEndPoint source) {
        ReplicaManager replicas = replicaManager();
        RemoteLeaderEndPoint leader = new RemoteLeaderEndPoint("", new Sender(cluster, replicas.config().brokerId(), source),
            new FetchSessionHandler(new LogContext(), source.id()), replicas.config(), replicas, quota,
            replicas.metadataCache()::metadataVersion, replicas.brokerEpochSupplier());
        return new ReplicaFetcherThread("fetcher", leader, replicas.config(), failedPartitions(), replicas, quota, "") {
            @Override
            public void start() {
                threads.add(this);
            }
        };
    }

    /** A connection to the leader, which responds at once because {@code replica.fetch.wait.max.ms} is 0. */
    private record Sender(Cluster cluster, int follower, BrokerEndPoint brokerEndPoint) implements BlockingSend {
        @Override
        public ClientResponse sendRequest(AbstractRequest.Builder<? extends AbstractRequest> request) {
            List<ClientResponse> responses = new ArrayList<>();
            cluster.sendBetween(follower, brokerEndPoint.id(), request.build(), responses::add);
            if (responses.get(0).wasDisconnected()) throw DisconnectException.INSTANCE;
            return responses.get(0);
        }

        @Override
        public void initiateClose() {}

        @Override
        public void close() {}
    }
}
