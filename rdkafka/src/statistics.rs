//! The statistics that a client reports every `statistics.interval.ms`.
//!
//! The types have the same fields as in `rdkafka`. A simulated client fills in its identity, the
//! producer's queue and message counts, the partition leaders, and a consumer's offsets and lag.
//! The other fields, such as all latencies, are zero or empty.

#![allow(missing_docs, reason = "librdkafka's STATISTICS.md describes the fields")]

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

/// Declares structs whose fields are all public. The fields are grouped by type.
macro_rules! records {
    (
        $(
            $(#[doc = $doc:literal])+ $name:ident {
                $($($(#[$attribute:meta])* $field:ident),+: $type:ty;)*
            }
        )*
    ) => {$(
        $(#[doc = $doc])+
        #[derive(Serialize, Deserialize, Debug, Default, Clone)]
        pub struct $name {
            $($($(#[$attribute])* pub $field: $type,)+)*
        }
    )*};
}

records! {
    /// The statistics of a client.
    Statistics {
        name, client_id, #[serde(rename = "type")] client_type: String;
        ts, time, age, replyq, simple_cnt, metadata_cache_cnt: i64;
        tx, tx_bytes, rx, rx_bytes, txmsgs, txmsg_bytes, rxmsgs, rxmsg_bytes: i64;
        msg_cnt, msg_size, msg_max, msg_size_max: u64;
        brokers: HashMap<String, Broker>;
        topics: HashMap<String, Topic>;
        cgrp: Option<ConsumerGroup>;
        eos: Option<ExactlyOnceSemantics>;
    }
    /// The statistics of the connection to one broker.
    Broker {
        name, nodename, source, state: String;
        nodeid: i32;
        stateage, outbuf_cnt, outbuf_msg_cnt, waitresp_cnt, waitresp_msg_cnt, txidle, rxidle: i64;
        tx, txbytes, txerrs, txretries, req_timeouts, rx, rxbytes, rxerrs, rxcorriderrs, rxpartial, zbuf_grow, buf_grow: u64;
        req: HashMap<String, i64>;
        wakeups: Option<u64>;
        connects, disconnects: Option<i64>;
        int_latency, outbuf_latency, rtt, throttle: Option<Window>;
        toppars: HashMap<String, TopicPartition>;
    }
    /// The distribution of a value during one interval.
    Window {
        min, max, avg, sum, cnt, stddev, hdrsize, p50, p75, p90, p95, p99, p99_99, outofrange: i64;
    }
    /// A partition that a broker serves.
    TopicPartition {
        topic: String;
        partition: i32;
    }
    /// The statistics of a topic.
    Topic {
        topic: String;
        metadata_age: i64;
        batchsize, batchcnt: Window;
        partitions: HashMap<i32, Partition>;
    }
    /// The statistics of a partition.
    Partition {
        partition, broker, leader: i32;
        desired, unknown: bool;
        fetch_state: String;
        msgq_cnt, xmit_msgq_cnt, fetchq_cnt, msgs_inflight, next_ack_seq, next_err_seq: i64;
        query_offset, next_offset, app_offset, stored_offset, committed_offset, eof_offset, lo_offset, hi_offset, ls_offset: i64;
        consumer_lag, consumer_lag_stored: i64;
        msgq_bytes, xmit_msgq_bytes, fetchq_size, txmsgs, txbytes, rxmsgs, rxbytes, msgs, rx_ver_drops, acked_msgid: u64;
    }
    /// The statistics of a consumer's group membership.
    ConsumerGroup {
        state, join_state, rebalance_reason: String;
        stateage, rebalance_age, rebalance_cnt: i64;
        assignment_size: i32;
    }
    /// The statistics of an idempotent or transactional producer.
    ExactlyOnceSemantics {
        idemp_state, txn_state: String;
        txn_may_enq: bool;
        idemp_stateage, txn_stateage, producer_id, producer_epoch, epoch_cnt: i64;
    }
}

impl Statistics {
    /// Returns the entry for a partition, which is added if necessary.
    pub(crate) fn partition(
        &mut self,
        topic: &str,
        partition: i32,
        leader: Option<tribunal::BrokerId>,
    ) -> &mut Partition {
        let topic = self
            .topics
            .entry(topic.to_owned())
            .or_insert_with(|| Topic { topic: topic.to_owned(), ..Topic::default() });
        let leader = leader.map_or(-1, |leader| leader.0.into());
        let entry = Partition {
            partition,
            broker: leader,
            leader,
            consumer_lag: -1,
            consumer_lag_stored: -1,
            ..Partition::default()
        };
        topic.partitions.entry(partition).or_insert(entry)
    }
}
