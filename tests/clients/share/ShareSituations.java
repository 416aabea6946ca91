// Runs 20 share group situations (KIP-932) and prints one line for each: name, result and measured time. See README.md.

import static java.util.Map.entry;
import static org.apache.kafka.clients.consumer.AcknowledgeType.*;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public final class ShareSituations {
    /** The longest wait for an expected event. */
    static final long TIMEOUT_MS = 40_000;
    /** The time without a delivery after which a member concludes that no record is available. */
    static final long QUIET_MS = 2_000;
    static final String OFFSETS_TOPIC = "__consumer_offsets", STATE_TOPIC = "__share_group_state";
    /** Makes topic and group names unique, so that the program can run repeatedly on one cluster. */
    static final String RUN_ID = Long.toString(System.currentTimeMillis(), 36);
    static String bootstrap, faultCommand;
    static Admin admin;

    interface Body { void run(ShareSituations situation) throws Exception; }
    enum Role { LEADER, GROUP_COORDINATOR, SHARE_COORDINATOR }

    static final List<Map.Entry<String, Body>> SITUATIONS = List.of(
        entry("implicit-ack", ShareSituations::implicitAck), entry("explicit-accept", ShareSituations::explicitAccept),
        entry("release-until-archived", ShareSituations::releaseUntilArchived), entry("reject", ShareSituations::reject),
        entry("lock-expiry", ShareSituations::lockExpiry), entry("renew", ShareSituations::renew),
        entry("offset-reset", ShareSituations::offsetReset), entry("isolation-level", ShareSituations::isolationLevel),
        entry("more-members-than-partitions", ShareSituations::moreMembersThanPartitions), entry("member-closes", ShareSituations::memberCloses),
        entry("member-stalls", ShareSituations::memberStalls), entry("in-flight-limit", ShareSituations::inFlightLimit),
        entry("acquire-mode", ShareSituations::acquireMode), entry("bad-record-in-batch", ShareSituations::badRecordInBatch),
        entry("partitions-added", ShareSituations::partitionsAdded), entry("records-deleted", ShareSituations::recordsDeleted),
        entry("admin-offsets", ShareSituations::adminOffsets), entry("leader-crash", ShareSituations::leaderCrash),
        entry("group-coordinator-crash", ShareSituations::groupCoordinatorCrash), entry("share-coordinator-crash", ShareSituations::shareCoordinatorCrash));

    public static void main(String[] args) throws Exception {
        Map<String, Body> selected = new LinkedHashMap<>();
        SITUATIONS.forEach(situation -> selected.put(situation.getKey(), situation.getValue()));
        List<String> names = Arrays.stream(args).skip(2).toList();
        if (args.length < 2 || !selected.keySet().containsAll(names)) {
            System.err.println("usage: ShareSituations BOOTSTRAP FAULT_COMMAND [NAME...]\nnames: " + String.join(" ", selected.keySet()));
            System.exit(2);
        }
        if (!names.isEmpty()) selected.keySet().retainAll(names);
        bootstrap = args[0];
        faultCommand = args[1];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        // The warm-up creates the internal topics, which would otherwise delay the first situations.
        ShareSituations warmUp = new ShareSituations("warm-up");
        warmUp.run(ShareSituations::explicitAccept);
        System.exit(!warmUp.failed && (runAll(selected, false) & runAll(selected, true)) ? 0 : 1);
    }

    /** Runs the situations with a crash one at a time, or those without a crash four at a time. Returns whether all completed. */
    static boolean runAll(Map<String, Body> selected, boolean crashes) throws Exception {
        ExecutorService pool = Executors.newFixedThreadPool(crashes ? 1 : 4);
        Map<ShareSituations, Future<String>> lines = new LinkedHashMap<>();
        selected.forEach((name, body) -> {
            if (name.endsWith("-crash") != crashes) return;
            ShareSituations situation = new ShareSituations(name);
            lines.put(situation, pool.submit(() -> situation.run(body)));
        });
        pool.shutdown();
        for (Future<String> line : lines.values()) System.out.println(line.get());
        return lines.keySet().stream().noneMatch(situation -> situation.failed);
    }

    final String name, topic;
    final TopicPartition partition;
    final List<String> results = new ArrayList<>();
    final List<Member> members = new ArrayList<>();
    final KafkaProducer<String, String> producer = newProducer();
    String group, time = "-";
    long startedNanos;
    int victim;
    boolean crashed, failed;

    ShareSituations(String name) {
        this.name = name;
        topic = name + "-" + RUN_ID;
        partition = new TopicPartition(topic, 0);
        group = topic;
    }

    String run(Body body) throws Exception {
        try {
            body.run(this);
        } catch (Exception e) {
            e.printStackTrace();
            failed = true;
            report("FAILED", errorName(e));
        }
        members.forEach(Member::close);
        producer.close(Duration.ZERO);
        if (crashed) restart();
        return name + "\t" + String.join("; ", results) + "\t" + time;
    }

    /** In implicit mode, the next poll accepts the records of the previous poll. */
    void implicitAck() throws Exception {
        setUp(5);
        Member a = new Member("share.acknowledgement.mode=implicit");
        report("a", a.poll());
        finish(a);
    }

    /** The start offset does not pass an unacknowledged record, and explicit mode forbids a poll while one remains. */
    void explicitAccept() throws Exception {
        Member a = setUpAndPoll(5);
        report("accept 0,1,3", a.acknowledge(ACCEPT, 0, 1, 3));
        reportOffsets();
        report("poll", outcome(() -> a.poll(0)));
        report("accept 2,4", a.acknowledge(ACCEPT, 2, 4));
        finish(a);
    }

    void releaseUntilArchived() throws Exception {
        Member a = setUpAndPoll(1, "share.delivery.count.limit=3");
        for (int i = 0; i < 2; i++) report("release", a.acknowledge(RELEASE) + "; a=" + a.poll());
        report("release", a.acknowledge(RELEASE));
        finish(a);
    }

    void reject() throws Exception {
        Member a = setUpAndPoll(3);
        report("reject 1", a.acknowledge(REJECT, 1));
        report("release 0,2", a.acknowledge(RELEASE, 0, 2));
        report("a", a.accept(2));
        finish(a);
    }

    /** Measures the time from the late acknowledgment until the redelivered records are accepted. */
    void lockExpiry() throws Exception {
        Member a = setUpAndPoll(3, "share.record.lock.duration.ms=4000");
        report("lock", a.consumer.acquisitionLockTimeoutMs().orElse(-1));
        Thread.sleep(6_000);
        startClock();
        report("late accept", a.acknowledge(ACCEPT));
        report("a", a.accept(3));
        stopClock();
        finish(a);
    }

    /** Member a renews a lock for longer than the lock duration, so member b never receives the record. */
    void renew() throws Exception {
        Member a = setUpAndPoll(1, "share.record.lock.duration.ms=4000");
        Member b = new Member();
        Set<String> rounds = new LinkedHashSet<>();
        for (int i = 0; i < 6; i++) rounds.add(a.acknowledge(RENEW) + ", b=" + b.poll(1_000) + ", a=" + a.poll());
        report("renew 6 times", String.join(" | ", rounds));
        report("accept", a.acknowledge(ACCEPT));
        finish(b);
    }

    void offsetReset() throws Exception {
        setUp(3);
        group = topic + "-default"; // This group has no settings.
        Member a = new Member();
        await("an assignment", () -> a.poll(100).records().isEmpty() && assignmentSizes().equals(List.of(1)));
        report("default", a.poll(2 * QUIET_MS));
        reportOffsets();
        produce(0, 2);
        report("default", a.accept(2));
        finish(a);
        group = topic;
        report("earliest", new Member().accept(5));
        finish(members.get(members.size() - 1));
    }

    /** The log has three transactions of two records and one marker each. The second transaction is aborted. */
    void isolationLevel() throws Exception {
        setUp(0);
        try (KafkaProducer<String, String> transactional = newProducer("transactional.id=" + topic)) {
            transactional.initTransactions();
            for (int i = 0; i < 3; i++) {
                transactional.beginTransaction();
                produce(transactional, 0, 2);
                if (i == 1) transactional.abortTransaction();
                else transactional.commitTransaction();
            }
        }
        ListOffsetsOptions stable = new ListOffsetsOptions(IsolationLevel.READ_COMMITTED);
        await("the last marker", () -> admin.listOffsets(Map.of(partition, OffsetSpec.latest()), stable).all().get().get(partition).offset() == 9);
        for (String level : List.of("read_committed", "read_uncommitted")) {
            useGroup(topic + "-" + level, "share.isolation.level=" + level);
            report(level, new Member().accept(level.equals("read_committed") ? 4 : 6));
            finish(members.get(members.size() - 1));
        }
    }

    /** Three members hold records of one partition at the same time. Measures the time from the last join to its first delivery. */
    void moreMembersThanPartitions() throws Exception {
        setUp(0);
        for (String label : List.of("a", "b", "c")) {
            produce(0, 2);
            startClock();
            join(label);
            stopClock();
        }
        report("assigned partitions", assignmentSizes());
        for (Member member : members) report("accept", member.acknowledge(ACCEPT));
        finish(members.get(0));
    }

    /** Measures the time from the close to the redelivery. */
    void memberCloses() throws Exception {
        Member a = setUpAndPoll(3);
        Member b = new Member();
        report("b", b.poll(QUIET_MS));
        report("accept 0", a.acknowledge(ACCEPT, 0));
        startClock();
        a.close();
        report("b after close", b.accept(2));
        stopClock();
        finish(b);
    }

    /** Member a stops polling but still sends heartbeats. Measures the time from its delivery to the redelivery. */
    void memberStalls() throws Exception {
        Member a = setUpAndPoll(3, "share.record.lock.duration.ms=8000");
        Member b = new Member();
        startClock();
        produce(0, 2);
        report("b", b.accept(2));
        report("b", b.accept(3));
        stopClock();
        report("assigned partitions", assignmentSizes());
        report("late accept", a.acknowledge(ACCEPT));
        finish(b);
    }

    /** Member a never acknowledges offset 0, which stops member b at the end of the window until a closes. */
    void inFlightLimit() throws Exception {
        Member a = setUpAndPoll(1, "share.partition.max.record.locks=100");
        Member b = new Member();
        for (int i = 0; i < 15; i++) produce(0, i == 0 ? 9 : 10);
        report("b", b.accept(99));
        finish(b);
        a.close();
        report("b after close", b.accept(51));
        finish(b);
    }

    /** Each mode reads two batches of five records with max.poll.records=3. */
    void acquireMode() throws Exception {
        setUp(5);
        produce(0, 5);
        for (String mode : List.of("batch_optimized", "record_limit")) {
            useGroup(topic + "-" + mode);
            report(mode, new Member("share.acquire.mode=" + mode, "max.poll.records=3").pollsUntilQuiet(-1));
            reportOffsets();
        }
    }

    /** The member releases every poll that contains offset 2. The broker then delivers fewer records at a time. */
    void badRecordInBatch() throws Exception {
        setUp(8, "share.delivery.count.limit=5");
        report("polls", new Member().pollsUntilQuiet(2));
        reportOffsets();
    }

    /** Measures the time from the creation of the partition to its first delivery. */
    void partitionsAdded() throws Exception {
        Member a = setUpAndPoll(2);
        a.settle(ACCEPT);
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get();
        startClock();
        produce(1, 3);
        report("a", a.accept(3));
        stopClock();
        report("assigned partitions", assignmentSizes());
        finish(a);
    }

    /** The log start offset moves past three acquired records and three records that were never delivered. */
    void recordsDeleted() throws Exception {
        Member a = setUpAndPoll(3);
        produce(0, 3);
        produce(0, 3);
        admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(6))).all().get();
        reportOffsets();
        report("accept 0", a.acknowledge(ACCEPT, 0));
        report("release 1,2", a.acknowledge(RELEASE, 1, 2));
        report("a", a.accept(3));
        finish(a);
    }

    void adminOffsets() throws Exception {
        setUp(5);
        Callable<?> alter = () -> admin.alterShareGroupOffsets(group, Map.of(partition, 2L)).all().get();
        Callable<?> deleteOffsets = () -> admin.deleteShareGroupOffsets(group, Set.of(topic)).all().get();
        Callable<?> deleteGroup = () -> admin.deleteShareGroups(List.of(group)).all().get();
        report("a", new Member().accept(5));
        report("alter, delete offsets, delete group", List.of(outcome(alter), outcome(deleteOffsets), outcome(deleteGroup)));
        emptyGroup();
        report("alter to 2", outcome(alter));
        reportOffsets();
        report("b", new Member().accept(3));
        emptyGroup();
        report("delete offsets", outcome(deleteOffsets));
        reportOffsets();
        report("c", new Member().accept(5));
        emptyGroup();
        report("delete group", outcome(deleteGroup));
        report("describe", outcome(this::describeGroup));
        report("delete again", outcome(deleteGroup));
    }

    /** The new leader has only the persisted state. Measures the time from the crash to the redelivery. */
    void leaderCrash() throws Exception {
        Member a = setUpCrash(Role.LEADER);
        report("release", a.acknowledge(RELEASE) + "; a=" + a.poll());
        report("accept 0,2", a.acknowledge(ACCEPT, 0, 2));
        crash();
        await("a new leader", () -> !List.of(victim, -1).contains(leaders(topic).get(0)));
        report("b", new Member().accept(2));
        stopClock();
        report("late accept 1,3", a.acknowledge(ACCEPT, 1, 3));
        finish(a);
    }

    /** The locks survive. Measures the time from the crash to the first delivery to a new member. */
    void groupCoordinatorCrash() throws Exception {
        Member a = setUpCrash(Role.GROUP_COORDINATOR);
        produce(0, 2);
        crash();
        report("b", new Member().accept(2));
        stopClock();
        report("assigned partitions", assignmentSizes());
        report("accept", a.acknowledge(ACCEPT));
        finish(a);
    }

    /** An acknowledgment waits for the new share coordinator. Measures the time from the crash to the response. */
    void shareCoordinatorCrash() throws Exception {
        Member a = setUpCrash(Role.SHARE_COORDINATOR);
        report("accept 0,2", a.acknowledge(ACCEPT, 0, 2));
        crash();
        report("accept 1", a.acknowledge(ACCEPT, 1));
        stopClock();
        reportOffsets();
        report("release 3", a.acknowledge(RELEASE, 3));
        report("a", a.accept(1));
        finish(a);
    }

    /** Formats records as offset:deliveryCount. Consecutive offsets with the same count form a range. */
    record Deliveries(List<ConsumerRecord<String, String>> records) {
        @Override
        public String toString() {
            StringJoiner text = new StringJoiner(" ").setEmptyValue("none");
            for (int start = 0, end = 0; start < records.size(); start = ++end) {
                ConsumerRecord<String, String> first = records.get(start);
                while (end + 1 < records.size() && adjacent(records.get(end), records.get(end + 1))) end++;
                text.add((first.partition() == 0 ? "" : "p" + first.partition() + "/") + first.offset()
                    + (end == start ? "" : "-" + records.get(end).offset()) + ":" + first.deliveryCount().orElse((short) -1));
            }
            return text.toString();
        }

        static boolean adjacent(ConsumerRecord<?, ?> a, ConsumerRecord<?, ?> b) {
            return a.partition() == b.partition() && a.offset() + 1 == b.offset() && a.deliveryCount().equals(b.deliveryCount());
        }
    }

    /** A share consumer in the current group, in explicit mode by default. It joins on its first poll. */
    final class Member {
        final KafkaShareConsumer<String, String> consumer;
        List<ConsumerRecord<String, String>> held = List.of();

        Member(String... settings) {
            Map<String, Object> config = parse(settings);
            config.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", group));
            config.putIfAbsent("share.acknowledgement.mode", "explicit");
            consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
            members.add(this);
        }

        Deliveries poll() { return poll(TIMEOUT_MS); }

        /** Returns the first poll that has records, or no records after the timeout. */
        Deliveries poll(long timeoutMs) {
            long start = System.nanoTime();
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            do {
                consumer.poll(Duration.ofMillis(Math.max(0, timeoutMs - millisSince(start)))).forEach(records::add);
            } while (records.isEmpty() && millisSince(start) < timeoutMs);
            held = records;
            return new Deliveries(records);
        }

        /** Acknowledges the given offsets of the last poll, or all of them if none is given, and returns the result of the commit. */
        String acknowledge(AcknowledgeType type, long... offsets) {
            for (ConsumerRecord<String, String> record : held) {
                if (offsets.length == 0 || Arrays.stream(offsets).anyMatch(o -> o == record.offset())) consumer.acknowledge(record, type);
            }
            return consumer.commitSync(Duration.ofMillis(TIMEOUT_MS)).values().stream().flatMap(Optional::stream)
                .map(ShareSituations::errorName).sorted().findFirst().orElse("ok");
        }

        /** Accepts at least count records and returns them in offset order, because the poll boundaries can vary. */
        Deliveries accept(int count) {
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            while (records.size() < count && records.addAll(poll().records())) settle(ACCEPT);
            records.sort(Comparator.<ConsumerRecord<?, ?>>comparingInt(ConsumerRecord::partition).thenComparingLong(ConsumerRecord::offset));
            return new Deliveries(records);
        }

        /** Releases each poll that contains the bad offset and accepts the others. Returns the records of each poll. */
        String pollsUntilQuiet(long badOffset) {
            List<String> polls = new ArrayList<>();
            for (Deliveries next = poll(); !held.isEmpty() && polls.size() < 50; next = poll(QUIET_MS)) {
                polls.add(next.toString());
                settle(held.stream().anyMatch(record -> record.offset() == badOffset) ? RELEASE : ACCEPT);
            }
            return String.join(" | ", polls);
        }

        /** Acknowledges the last poll and reports the result only if it is an error. */
        void settle(AcknowledgeType type) {
            String result = acknowledge(type);
            if (!result.equals("ok")) report("unexpected " + type + " error", result);
        }

        void close() { consumer.close(Duration.ofSeconds(5)); }
    }

    /** Creates the topic with one batch of records and configures the group. */
    void setUp(int records, String... groupSettings) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 3))).all().get();
        useGroup(group, groupSettings);
        produce(0, records);
    }

    /** Calls setUp and returns member a, which holds the records. */
    Member setUpAndPoll(int records, String... groupSettings) throws Exception {
        setUp(records, groupSettings);
        return join("a");
    }

    /** Adds a member and reports its first delivery. */
    Member join(String label) {
        Member member = new Member();
        report(label, member.poll());
        return member;
    }

    /** Selects a group that starts at the earliest offset. The default lock is too long to expire during a situation. */
    void useGroup(String id, String... settings) throws Exception {
        group = id;
        Map<String, Object> config = parse("share.auto.offset.reset=earliest", "share.record.lock.duration.ms=60000");
        config.putAll(parse(settings));
        List<AlterConfigOp> changes = config.entrySet().stream()
            .map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), e.getValue().toString()), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, id), changes)).all().get();
        Thread.sleep(1_000); // Brokers apply the settings asynchronously.
    }

    /** The long linger time makes each call of produce write exactly one batch. */
    static KafkaProducer<String, String> newProducer(String... settings) {
        Map<String, Object> config = parse(settings);
        config.putAll(Map.of("bootstrap.servers", bootstrap, "linger.ms", "10000"));
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    void produce(int index, int count) throws Exception { produce(producer, index, count); }
    void produce(KafkaProducer<String, String> sender, int index, int count) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        for (int i = 0; i < count; i++) sent.add(sender.send(new ProducerRecord<>(topic, index, null, "value")));
        sender.flush();
        for (Future<?> result : sent) result.get();
    }

    ShareGroupDescription describeGroup() throws Exception { return admin.describeShareGroups(List.of(group)).all().get().get(group); }

    List<Integer> assignmentSizes() throws Exception {
        return describeGroup().members().stream().map(member -> member.assignment().topicPartitions().size()).sorted().toList();
    }

    void emptyGroup() throws Exception {
        members.forEach(Member::close);
        await("an empty group", () -> describeGroup().groupState() == GroupState.EMPTY);
    }

    /** Like setUpAndPoll with four records. The victim has only the given role, and it is not the active controller. */
    Member setUpCrash(Role role) throws Exception {
        List<Integer> brokers = new ArrayList<>(admin.describeCluster().nodes().get().stream().map(Node::id).sorted().toList());
        victim = brokers.get(brokers.get(0) == admin.describeMetadataQuorum().quorumInfo().get().leaderId() ? 1 : 0);
        Collections.swap(brokers, brokers.indexOf(victim), role == Role.LEADER ? 0 : 2);
        List<Integer> groupCoordinators = leaders(OFFSETS_TOPIC), shareCoordinators = leaders(STATE_TOPIC);
        // The hashes of the two coordinator keys are correlated, so some topic IDs have no suitable group ID.
        for (int attempt = 0; attempt < 20; attempt++) {
            Uuid topicId = admin.createTopics(List.of(new NewTopic(topic, Map.of(0, brokers)))).topicId(topic).get();
            for (int i = 0; i < 1_000; i++) {
                String id = topic + "-" + i;
                if ((owner(groupCoordinators, id) == victim) != (role == Role.GROUP_COORDINATOR)) continue;
                if ((owner(shareCoordinators, id + ":" + topicId + ":0") == victim) != (role == Role.SHARE_COORDINATOR)) continue;
                useGroup(id);
                produce(0, 4);
                return join("a");
            }
            admin.deleteTopics(List.of(topic)).all().get();
        }
        throw new IllegalStateException("no group ID gives broker " + victim + " only the role " + role);
    }

    /** Returns the coordinator for a key, given the partition leaders of the coordinator's internal topic. */
    static int owner(List<Integer> leaders, String key) { return leaders.get(Math.abs(key.hashCode() % leaders.size())); }

    static List<TopicPartitionInfo> partitions(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
    }

    static List<Integer> leaders(String topic) throws Exception {
        return partitions(topic).stream().map(p -> p.leader() == null ? -1 : p.leader().id()).toList();
    }

    void crash() throws Exception {
        crashed = true;
        startClock();
        fault("crash");
    }

    /** Restarts the crashed broker and waits until the internal topics have full ISRs and their preferred leaders. */
    void restart() throws Exception {
        fault("start");
        for (String internal : List.of(OFFSETS_TOPIC, STATE_TOPIC)) {
            await("a full ISR", () -> partitions(internal).stream().allMatch(p -> p.isr().size() == p.replicas().size()));
            await("the preferred leaders", () -> {
                admin.electLeaders(ElectionType.PREFERRED, null).partitions().get();
                return partitions(internal).stream().allMatch(p -> p.leader() != null && p.leader().id() == p.replicas().get(0).id());
            });
        }
        Thread.sleep(QUIET_MS); // The coordinators load their partitions.
    }

    void fault(String action) throws Exception {
        Process process = new ProcessBuilder(faultCommand, action, Integer.toString(victim))
            .redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        if (process.waitFor() != 0) throw new IllegalStateException(faultCommand + " " + action + " " + victim + " failed");
    }

    void report(String label, Object value) { results.add(label + "=" + value); }

    /** Reports any further deliveries to the member, and then the group's offsets. */
    void finish(Member member) throws Exception {
        report("then", member.poll(QUIET_MS));
        reportOffsets();
    }

    void reportOffsets() throws Exception {
        Map<Integer, String> offsets = new TreeMap<>();
        admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all().get().get(group).forEach((key, info) -> offsets.put(
            key.partition(), info == null ? "unset" : "start " + info.startOffset() + " lag " + info.lag().map(String::valueOf).orElse("-")));
        report("offsets", offsets.isEmpty() ? "none" : String.join(", ", offsets.values()));
    }

    void startClock() { startedNanos = System.nanoTime(); }
    void stopClock() { time = Long.toString(millisSince(startedNanos)); }
    static long millisSince(long nanos) { return (System.nanoTime() - nanos) / 1_000_000; }

    static String outcome(Callable<?> action) {
        try {
            action.call();
            return "ok";
        } catch (Exception e) {
            return errorName(e);
        }
    }

    static String errorName(Throwable error) {
        return (error instanceof ExecutionException ? error.getCause() : error).getClass().getSimpleName();
    }

    /** Waits until the condition is true. A failed Admin request counts as false. */
    static void await(String event, Callable<Boolean> condition) throws Exception {
        ExecutionException lastError = null;
        for (long start = System.nanoTime(); millisSince(start) < TIMEOUT_MS; Thread.sleep(100)) {
            try {
                if (condition.call()) return;
            } catch (ExecutionException e) {
                lastError = e;
            }
        }
        throw new IllegalStateException("timed out waiting for " + event, lastError);
    }

    static Map<String, Object> parse(String... settings) {
        Map<String, Object> config = new HashMap<>();
        for (String setting : settings) config.put(setting.split("=")[0], setting.split("=")[1]);
        return config;
    }
}
