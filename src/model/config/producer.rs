//! Producer configuration.

use super::declare::config;
use super::value::{Partitioner, Rack};
use crate::event::Acks;
use crate::time::Duration;

config! {
    /// The configuration of a producer.
    ProducerConfig {
        /// The acknowledgments that the producer requires before it considers a send complete.
        "acks" acks: Acks = "all" | "all",
        /// Whether batches carry a producer id and sequence numbers, which let brokers detect
        /// duplicates caused by retries (KIP-98).
        "enable.idempotence" enable_idempotence: bool = "true" | "true",
        /// The id that identifies a transactional producer across restarts. A producer without this
        /// id cannot use transactions.
        "transactional.id" transactional_id: Option<Rack> = "" | "",
        /// The maximum time that a transaction can stay open before the coordinator aborts it.
        "transaction.timeout.ms" transaction_timeout: Duration = "60000" | "6000" in 1..=INT,
        /// The maximum number of unacknowledged requests on one connection.
        "max.in.flight.requests.per.connection" max_in_flight: u32 = "5" | "5" in 1..=INT,
        /// The maximum number of times that the producer resends a batch.
        "retries" retries: u32 = "2147483647" | "2147483647" in 0..=INT,
        /// The maximum time from sending a record until the producer reports success or failure. A
        /// record that times out may still have been written.
        "delivery.timeout.ms" delivery_timeout: Duration = "120000" | "12000" in 0..=INT,
        /// The maximum time that the producer waits for the response to a request.
        "request.timeout.ms" request_timeout: Duration = "30000" | "3000" in 1..=INT,
        /// The initial timeout for establishing a connection. The timeout doubles after each
        /// failure.
        "socket.connection.setup.timeout.ms" connection_setup_timeout: Duration = "10000" | "1000" in 1..=LONG,
        /// The maximum timeout for establishing a connection.
        "socket.connection.setup.timeout.max.ms" connection_setup_timeout_max: Duration = "30000" | "3000" in 1..=LONG,
        /// The time without traffic after which the client closes a connection. A value of -1 keeps
        /// idle connections open.
        "connections.max.idle.ms" connection_idle_max: Duration = "540000" | "54000" in -1..=LONG,
        /// The backoff before the first retry.
        "retry.backoff.ms" retry_backoff: Duration = "100" | "10" in 1..=LONG,
        /// The maximum backoff between retries. The backoff doubles after each retry.
        "retry.backoff.max.ms" retry_backoff_max: Duration = "1000" | "100" in 1..=LONG,
        /// The time that the producer waits for more records before sending a batch that is not
        /// full.
        "linger.ms" linger: Duration = "5" | "5" in 0..=LONG,
        /// The maximum size of a batch, in bytes.
        "batch.size" batch_size: u32 = "16384" | "16384" in 0..=INT,
        /// The total number of bytes that the producer can use to buffer records.
        "buffer.memory" buffer_memory: u64 = "33554432" | "33554432" in 0..=LONG,
        /// The maximum time that a send blocks waiting for metadata or buffer space before it
        /// fails.
        "max.block.ms" max_block: Duration = "60000" | "6000" in 0..=LONG,
        /// The maximum size of a request, in bytes.
        "max.request.size" max_request_size: u32 = "1048576" | "1048576" in 0..=INT,
        /// The strategy that selects a partition for records that do not specify one.
        "partitioner" partitioner: Partitioner = "default" | "default",
        /// Whether the producer sends fewer records without a key to partitions that have longer
        /// queues (KIP-794).
        "partitioner.adaptive.partitioning.enable" adaptive_partitioning: bool = "true" | "true",
        /// The time that batches can wait for a broker before adaptive partitioning avoids that
        /// broker's partitions entirely. A value of 0 disables this timeout.
        "partitioner.availability.timeout.ms" availability_timeout: Duration = "0" | "0" in 0..=LONG,
        /// The time after which the producer refreshes its metadata.
        "metadata.max.age.ms" metadata_max_age: Duration = "300000" | "30000" in 1..=LONG,
    }
    simulated {
        /// The first sequence number in each partition. Kafka always starts at 0, and a higher
        /// value lets a short run wrap around.
        first_sequence: u32
    }
}
