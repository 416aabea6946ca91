//! Tests the import of Strimzi files.
