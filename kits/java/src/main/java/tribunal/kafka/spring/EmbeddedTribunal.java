package tribunal.kafka.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.core.annotation.AliasFor;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.test.context.aot.DisabledInAotMode;

/**
 * Replaces {@code @EmbeddedKafka}, and has the same attributes and defaults.
 *
 * <p>In a Spring test, the application context gets an {@link EmbeddedKafkaBroker} bean and a {@link tribunal.kafka.KafkaCluster}
 * bean, and placeholders in the topics and broker properties are resolved. In a plain JUnit class, both objects are available as
 * parameters. The verdict is evaluated after each test, and a test fails only for failures that earlier tests did not have.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Inherited
@DisabledInAotMode
@ExtendWith(EmbeddedTribunalExtension.class)
public @interface EmbeddedTribunal {
    /** The default of the ZooKeeper timeouts in Spring for Apache Kafka 3.3. */
    int ZOOKEEPER_TIMEOUT_MS = 18_000;

    /** The number of brokers. */
    @AliasFor("count")
    int value() default 1;

    /** The number of brokers. Their IDs start at 0. */
    @AliasFor("value")
    int count() default 1;

    /** Has no effect, and causes a warning if it is true. To shut down a broker, call {@link tribunal.kafka.KafkaCluster#shutdown}. */
    boolean controlledShutdown() default false;

    /** One port for each broker. The ports must be consecutive, or all 0 for free ports. */
    int[] ports() default {0};

    /** The number of partitions in each of the {@link #topics}, and in automatically created topics. */
    int partitions() default 2;

    /** The topics to create. Each topic has a replica on every broker. */
    String[] topics() default {};

    /** Broker properties in the form {@code key=value}. A property without effect causes a warning, and an unknown one is an error. */
    String[] brokerProperties() default {};

    /** The location of a resource with broker properties. The {@link #brokerProperties} take precedence. */
    String brokerPropertiesLocation() default "";

    /** The property that receives the brokers' addresses, in addition to {@code spring.embedded.kafka.brokers}. */
    String bootstrapServersProperty() default EmbeddedTribunalBroker.BOOTSTRAP_SERVERS;

    /** The timeout for creating a topic, in seconds. */
    int adminTimeout() default EmbeddedKafkaBroker.DEFAULT_ADMIN_TIMEOUT;

    /** Exists for Spring for Apache Kafka 3.3. The cluster always uses KRaft, so the value false causes a warning. */
    boolean kraft() default true;

    /** Exists for Spring for Apache Kafka 3.3. The cluster has no ZooKeeper, so setting this attribute causes a warning. */
    int zookeeperPort() default 0;

    /** Exists for Spring for Apache Kafka 3.3. The cluster has no ZooKeeper, so setting this attribute causes a warning. */
    int zkConnectionTimeout() default ZOOKEEPER_TIMEOUT_MS;

    /** Exists for Spring for Apache Kafka 3.3. The cluster has no ZooKeeper, so setting this attribute causes a warning. */
    int zkSessionTimeout() default ZOOKEEPER_TIMEOUT_MS;

    /** The problems that the verdict accepts, such as {@code duplicates}. */
    String[] allow() default {};

    /** Whether open transactions, skipped or unread records, scattered keys and an idle cluster fail a test. */
    boolean strict() default false;
}
