/**
 * A client for Tribunal's control API. {@link tribunal.kafka.KafkaCluster} starts a simulated Kafka cluster, inspects it and injects
 * faults. This package depends on neither a test framework nor a Kafka client.
 */
package tribunal.kafka;
