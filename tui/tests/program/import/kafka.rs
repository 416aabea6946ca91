//! Tests the import of Kafka files.
