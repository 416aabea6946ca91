//! Tests the import of Spring files.
