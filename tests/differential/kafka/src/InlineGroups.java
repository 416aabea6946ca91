// The constructor of GroupCoordinatorService that takes a runtime is package-private.
package org.apache.kafka.coordinator.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import kafka.coordinator.group.CoordinatorPartitionWriter;
import kafka.server.KafkaConfig;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;

import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorEvent;
import org.apache.kafka.coordinator.common.runtime.CoordinatorEventProcessor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorLoaderImpl;
import org.apache.kafka.coordinator.common.runtime.CoordinatorPlayback;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRuntime;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRuntimeMetrics;

import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;

import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.server.share.persister.NoOpStatePersister;
import scala.jdk.javaapi.OptionConverters;
import tribunal.differential.Tasks;
import tribunal.differential.Unused;


/** Kafka's group coordinator, with its events on the event loop instead of a thread pool. */
public final class InlineGroups implements CoordinatorEventProcessor {
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();
    
    private static final GroupCoordinatorRecordSerde SERDE = new GroupCoordinatorRecordSerde();
    private static final int BUFFER_BYTES = 1 << 16;

    public final GroupConfigManager configs;
    public final GroupCoordinatorService service;
    private final Deque<CoordinatorEvent> events = new ArrayDeque<>();
    private final BlockingLoader loader;
    private final Tasks tasks;
    private final Runnable settle;
    /** Whether the caller will block until its event completes, as it does after a topic was deleted. */
    private boolean isAwaited;

    /** Creates a coordinator. {@code settle} runs the cluster until it has no work left. */
    public InlineGroups(KafkaConfig broker, ReplicaManager replicas, Time time, Tasks tasks, Runnable settle) {
        this.tasks = tasks;
        this.settle = settle;
        GroupCoordinatorConfig config = broker.groupCoordinatorConfig();
        configs = new GroupConfigManager(config.extractGroupConfigMap(broker.shareGroupConfig()), config, broker.shareGroupConfig());
        loader = new BlockingLoader(time, replicas);
        ThreadPoolExecutor background = new ThreadPoolExecutor(0, 1, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>()) {
            @Override
            public void execute(Runnable task) {
                tasks.scheduleOnce("group-background", task);
            }
        };
        CoordinatorRuntime<GroupCoordinatorShard, CoordinatorRecord> runtime =
            new CoordinatorRuntime.Builder<GroupCoordinatorShard, CoordinatorRecord>()
                .withTime(time)
                .withTimer(tasks)
                .withEventProcessor(this)
                .withExecutorService(background)
                .withLoader(loader)
                .withPartitionWriter(new CoordinatorPartitionWriter(replicas))
                .withSerializer(SERDE)
                .withCompression(Compression.NONE)
                .withAppendLingerMs(config.appendLingerMs())
                .withWriteTimeout(Duration.ofMillis(config.offsetCommitTimeoutMs()))
                .withCachedBufferMaxBytesSupplier(() -> 1 << 20)
                .withCoordinatorMetrics(METRICS)
                .withCoordinatorRuntimeMetrics(Unused.create(CoordinatorRuntimeMetrics.class))
                .withCoordinatorShardBuilderSupplier(
                    () -> new GroupCoordinatorShard.Builder(config, configs).withAuthorizerPlugin(Optional.empty()))
                .build();
        service = new GroupCoordinatorService(new LogContext(), config, runtime, METRICS, configs, new NoOpStatePersister(), tasks, null) {
            @Override
            public void onMetadataUpdate(MetadataDelta delta, MetadataImage image) {
                isAwaited = delta.topicsDelta() != null && !delta.topicsDelta().deletedTopicIds().isEmpty();
                super.onMetadataUpdate(delta, image);
                isAwaited = false;
            }
        };
    }

    @Override
    public void enqueueLast(CoordinatorEvent event) {
        events.addLast(event);
        tasks.scheduleOnce("group-event", this::runNext);
        if (isAwaited) {
            isAwaited = false;
            settle.run();
            isAwaited = true;
        }
    }

    @Override
    public void enqueueFirst(CoordinatorEvent event) {
        events.addFirst(event);
        tasks.scheduleOnce("group-event", this::runNext);
    }

    private void runNext() {
        CoordinatorEvent event = events.removeFirst();
        try {
            event.run();
        } catch (RuntimeException error) {
            event.complete(error);
        }
    }

    @Override
    public void close() {
        loader.close();
    }

    /** Waits for the thread of Kafka's loader, so that only one thread runs at a time. */
    private static final class BlockingLoader extends CoordinatorLoaderImpl<CoordinatorRecord> {
        BlockingLoader(Time time, ReplicaManager replicas) {
            super(time,
                partition -> OptionConverters.toJava(replicas.getLog(partition)),
                partition -> OptionConverters.toJava(replicas.getLogEndOffset(partition)).map(Long.class::cast),
                SERDE, BUFFER_BYTES, DEFAULT_COMMIT_INTERVAL_OFFSETS);
        }

        @Override
        public CompletableFuture<LoadSummary> load(TopicPartition partition, CoordinatorPlayback<CoordinatorRecord> shard) {
            CompletableFuture<LoadSummary> loading = super.load(partition, shard);
            // The runtime handles a failed load.
            loading.exceptionally(error -> null).join();
            return loading;
        }

        @Override
        public void close() {
            try {
                super.close();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        }
    }
}
