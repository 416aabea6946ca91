//! Produce and fetch quotas, which limit the bytes per second that a client exchanges with one
//! broker (KIP-13).
//!
//! The broker measures each rate over a sliding window of 11 samples of one second. If a request
//! takes the rate above the quota, the broker computes how long the client must pause for the rate
//! to return to the quota. The broker sends this throttle time in the response and reads no further
//! request from the connection in the meantime (KIP-219). A throttled Produce request is still
//! appended. A throttled Fetch request gets an empty response, and its bytes do not count.
//! ShareFetch requests count toward the same quota. The records that a throttled
//! ShareFetch request has acquired stay locked until their locks expire.
//!
//! The most specific quota applies (KIP-55). All clients with the same values for the components of
//! the quota's entity share one rate. For example, a user's quota is shared by all of the user's
//! clients, and the default client quota applies to each client ID separately.
//!
//! Source: Kafka's `ClientQuotaManager`, `SampledStat`, `Rate` and `QuotaUtils`.
//!
//! Kafka differs: the size of a message is estimated from its record batches. `quota.window.num`
//! and `quota.window.size.seconds` keep their defaults. The request rate, controller mutation rate
//! and connection rate quotas are stored but not enforced.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::controller::image::MetadataImage;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::{Acks, ApiKey, ConnectionNumber, NetworkFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::{ConfigResource, QuotaEntity, QuotaName, Request, Response};
use tribunal_model::security::ANONYMOUS;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// `quota.window.size.seconds`
const SAMPLE: Duration = Duration::from_secs(1);
/// `quota.window.num`
const SAMPLES: u64 = 11;
/// The estimated size of a message without its partitions, and of a partition without its records.
const MESSAGE_BYTES: u64 = 40;
const PARTITION_BYTES: u64 = 30;

/// The API, the user and the client ID that a rate is measured for. A component that the quota does
/// not name is empty.
type RateKey = (ApiKey, String, String);

#[derive(Clone, Debug, Default)]
pub(super) struct Quotas {
    rates: SortedMap<RateKey, Rate>,
    /// The request that the broker is serving on each connection of a client with a quota.
    in_progress: SortedMap<ConnectionNumber, MeteredRequest>,
}

#[derive(Clone, Debug)]
struct MeteredRequest {
    key: RateKey,
    bytes_per_second: u64,
    /// The size of a Produce request. A Fetch request is charged for the size of its response.
    bytes: u64,
}

#[derive(Clone, Debug, Default)]
struct Rate {
    samples: VecDeque<Sample>,
    /// The end of the latest throttle time.
    throttled_until: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    start: Instant,
    last_event: Instant,
    bytes: u64,
}

impl Rate {
    /// Records the bytes and returns the throttle time. If `is_refunded` is set, bytes that cause
    /// throttling are not recorded.
    fn record(
        &mut self,
        bytes: u64,
        bytes_per_second: u64,
        is_refunded: bool,
        now: Instant,
    ) -> Duration {
        self.samples.retain(|sample| now.since(sample.last_event).0 < SAMPLES * SAMPLE.0);
        if self.samples.back().is_none_or(|sample| now.since(sample.start) >= SAMPLE) {
            self.samples.push_back(Sample { start: now, last_event: now, bytes: 0 });
        }
        let total = self.samples.iter().map(|sample| sample.bytes).sum::<u64>() + bytes;
        // A short history counts as ten full samples, so a client can start with a burst of ten
        // seconds' worth of bytes.
        let age = self.samples.front().map_or(0, |oldest| now.since(oldest.start).0);
        let window = age + (SAMPLES - 1).saturating_sub(age / SAMPLE.0) * SAMPLE.0;
        let throttle = Duration::from_millis(
            (total.saturating_mul(1_000_000) / bytes_per_second).saturating_sub(window) / 1_000,
        );
        if let Some(current) = self.samples.back_mut() {
            current.last_event = now;
            current.bytes += if is_refunded && throttle > Duration::ZERO { 0 } else { bytes };
        }
        throttle
    }
}

impl Quotas {
    /// Starts metering a client's request if a quota applies to it.
    pub(super) fn start_metering(
        &mut self,
        reply_to: ReplyTo,
        request: &mut Request,
        image: &MetadataImage,
        cx: &mut Context<'_>,
    ) {
        let api = match request.api() {
            // Source: `KafkaApis.handleShareFetchRequest`.
            ApiKey::ShareFetch => ApiKey::Fetch,
            api => api,
        };
        let is_metered = matches!(api, ApiKey::Produce | ApiKey::Fetch)
            && matches!(reply_to.client, ProcessId::Client(_));
        if !is_metered || image.quota_entities().next().is_none() {
            return;
        }
        let user = cx.peer().map_or(ANONYMOUS, |peer| peer.identity.user());
        let Some((key, bytes_per_second)) = find_quota(api, user, cx.client_id(), image) else {
            return;
        };
        let mut metered = MeteredRequest { key, bytes_per_second, bytes: 0 };
        // A response that is larger than a whole window of the quota would always be throttled.
        let window =
            u32::try_from(bytes_per_second.saturating_mul(SAMPLES - 1)).unwrap_or(u32::MAX);
        match request {
            Request::Produce(produce) => {
                metered.bytes = size(produce.partitions.iter().map(|item| item.batch.len()));
                if produce.acks == Acks::None {
                    return self.charge(reply_to, &metered, cx);
                }
            }
            Request::Fetch(fetch) => fetch.max_bytes = fetch.max_bytes.min(window),
            Request::ShareFetch(fetch) => fetch.max_bytes = fetch.max_bytes.min(window),
            _ => {}
        }
        self.in_progress.insert(reply_to.connection, metered);
    }

    /// Charges the responses of the current input, and throttles the clients that have exceeded
    /// their quotas.
    #[inline]
    pub(super) fn charge_responses(&mut self, cx: &mut Context<'_>) {
        if self.in_progress.is_empty() {
            return;
        }
        let mut completed = Vec::new();
        for (reply_to, response) in cx.replies() {
            let Some(mut metered) = self.in_progress.remove(&reply_to.connection) else { continue };
            if let Response::Fetch(fetched) = response {
                metered.bytes = size(
                    fetched.partitions.iter().map(|item| item.batches.iter().map(Bytes::len).sum()),
                );
            } else if let Response::ShareFetch(fetched) = response {
                metered.bytes = size(
                    fetched.partitions.iter().map(|item| item.batches.iter().map(Bytes::len).sum()),
                );
            }
            completed.push((reply_to, metered));
        }
        completed.iter().for_each(|(reply_to, metered)| self.charge(*reply_to, metered, cx));
    }

    fn charge(&mut self, reply_to: ReplyTo, metered: &MeteredRequest, cx: &mut Context<'_>) {
        let (api, now) = (metered.key.0, cx.mono());
        let rate = self.rates.entry(metered.key.clone()).or_default();
        let throttle =
            rate.record(metered.bytes, metered.bytes_per_second, api == ApiKey::Fetch, now);
        if throttle == Duration::ZERO {
            return;
        }
        let is_repeated = rate
            .throttled_until
            .replace(now.plus(throttle))
            .is_some_and(|end| now.since(end).0 < SAMPLES * SAMPLE.0);
        cx.emit(NetworkFact::ClientThrottled {
            client: reply_to.client,
            api,
            throttle_ms: throttle.as_millis(),
            is_repeated,
        });
        cx.amend_reply(reply_to, |response| {
            if let Response::Fetch(fetched) = response {
                fetched.partitions.clear();
            } else if let Response::ShareFetch(fetched) = response {
                // Kafka differs: Kafka also omits the results of the acknowledgments, although it
                // has applied them.
                for partition in &mut fetched.partitions {
                    (partition.batches, partition.acquired) = (Vec::new(), Vec::new());
                }
            }
        });
        cx.mute(reply_to, throttle);
    }
}

fn size(record_bytes: impl Iterator<Item = usize>) -> u64 {
    MESSAGE_BYTES + record_bytes.map(|bytes| PARTITION_BYTES + bytes as u64).sum::<u64>()
}

/// Returns the rate that a request counts toward, and the quota for that rate in bytes per second.
fn find_quota(
    api: ApiKey,
    user: &str,
    client: &str,
    image: &MetadataImage,
) -> Option<(RateKey, u64)> {
    let key = if api == ApiKey::Produce {
        QuotaEntity::PRODUCER_BYTE_RATE
    } else {
        QuotaEntity::CONSUMER_BYTE_RATE
    };
    let by_precedence =
        |name: &str| [QuotaName::Named(name.to_owned()), QuotaName::Default, QuotaName::Absent];
    let mut entities = by_precedence(user)
        .into_iter()
        .flat_map(|user| by_precedence(client).map(|client| (user.clone(), client)));
    entities.find_map(|(user_entity, client_entity)| {
        let rate_tag = |entity: &QuotaName, name: &str| {
            if *entity == QuotaName::Absent { String::new() } else { name.to_owned() }
        };
        let rate = (api, rate_tag(&user_entity, user), rate_tag(&client_entity, client));
        let resource =
            ConfigResource::Quota(Box::new(QuotaEntity::new(user_entity, client_entity)));
        let (_, value) = image.config_of(&resource).find(|(other, _)| *other == key)?;
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the controller accepts only positive integers"
        )]
        let bytes_per_second = value.parse::<f64>().ok()? as u64;
        Some((rate, bytes_per_second.max(1)))
    })
}
