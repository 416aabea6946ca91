//! The one function of librdkafka's C API that is simulated, because `rdkafka` has no safe
//! equivalent.

use std::ffi::{CString, c_char};

use tribunal::context::{ClientCall, ClientReply};
use tribunal::service::client::KafkaClient;

use crate::types::RDKafka;

/// Returns a consumer's member ID, or a null pointer if the client is not a consumer. As in
/// librdkafka, the caller owns the string.
#[must_use]
pub fn rd_kafka_memberid(client: *const RDKafka) -> *mut c_char {
    let kafka = client
        .addr()
        .checked_sub(1)
        .and_then(|number| KafkaClient::with_number(u8::try_from(number).ok()?));
    match kafka.and_then(|kafka| {
        kafka.call(ClientCall::GroupMetadata).wait(Some(tribunal::Duration::from_secs(1)))
    }) {
        Some(ClientReply::Group(group)) => {
            CString::new(group.member.as_str()).unwrap_or_default().into_raw()
        }
        _ => std::ptr::null_mut(),
    }
}
