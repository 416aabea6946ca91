//! The library that `tribunal test --simulated-time` preloads into an application, and the protocol
//! with which it takes steps.
//!
//! The library's source is in `preload`, which is the only unsafe code in Tribunal.

#![forbid(unsafe_code)]

extern crate alloc;

pub mod protocol;

/// The contents of the shared library. The slice is empty unless the target is Linux with glibc on
/// x86-64 or AArch64.
pub static LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/preload.so"));

#[cfg(test)]
mod tests {
    use super::protocol::{FrameBuilder, FrameHeader, HEADER_BYTES, Message, messages};

    #[test]
    fn frame_round_trips() {
        let sent = [
            Message::Hello { pid: 7 },
            Message::Connect { connection: 1, port: 9092, host: "kafka" },
            Message::Data { connection: 1, bytes: b"abc" },
            Message::Signal { pid: 7, signal: 15 },
        ];
        let mut builder = FrameBuilder::default();
        sent.iter().for_each(|message| builder.push(*message));
        let frame = builder.finish(5, -3).to_vec();
        let (header, body) =
            frame.split_first_chunk::<HEADER_BYTES>().expect("a frame has a header");
        assert_eq!(
            FrameHeader::parse(header),
            FrameHeader { length: body.len(), time: 5, detail: -3 }
        );
        assert_eq!(messages(body).collect::<Vec<_>>(), sent.map(Some));
    }

    #[test]
    fn truncated_message_is_an_error() {
        let mut builder = FrameBuilder::default();
        builder.push(Message::Data { connection: 1, bytes: b"abc" });
        let frame = builder.finish(0, 0).to_vec();
        assert_eq!(messages(&frame[HEADER_BYTES..frame.len() - 1]).collect::<Vec<_>>(), [None]);
    }
}
