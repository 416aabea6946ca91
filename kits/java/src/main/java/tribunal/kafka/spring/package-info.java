/** The replacement for Spring's embedded Kafka broker. This package requires {@code spring-kafka-test} on the class path. */
package tribunal.kafka.spring;
