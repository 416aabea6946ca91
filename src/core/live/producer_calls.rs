//! Producer calls in a live session, and their results.

use super::script::{ClientKeys, ScriptEntry};
use super::{COMMAND_TIMEOUT, Live, RecordOptions, client};
use crate::error::ErrorCode;
use crate::event::{ClientFact, Fact, ProducerState, TransactionCall};
use crate::ids::{Offset, ProcessId, SendId, TopicPartition};
use crate::scenario::ScenarioError;
use crate::scenario::file::{self, ProducerCall, ProducerEntry, Time, Word};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum SendOutcome {
    /// The record was acknowledged. With acks=0, the offset is unknown.
    Acknowledged(TopicPartition, Option<Offset>),
    /// The record may or may not have been written.
    Unknown(ErrorCode),
    /// The record was definitely not written.
    Refused(ErrorCode),
}

/// The result of a transaction call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum TransactionCallOutcome {
    Done,
    Failed(ErrorCode),
    /// The call is not valid in the producer's current state.
    Refused(ProducerState),
}

impl Live {
    /// Sends a record to a topic and waits for the result. A producer is started for each topic
    /// when the first record is sent to that topic. Returns the same errors as
    /// [`Live::run_admin_command`].
    #[doc(hidden)]
    pub fn send(
        &mut self,
        topic: &str,
        record: &RecordOptions,
    ) -> Result<SendOutcome, ScenarioError> {
        self.send_with(topic, &[], record)
    }

    /// Like [`Live::send`], but with a producer configuration. Each distinct configuration uses a
    /// separate producer. Returns the same errors as [`Live::run_admin_command`].
    #[doc(hidden)]
    pub fn send_with(
        &mut self,
        topic: &str,
        config: &[(String, String)],
        record: &RecordOptions,
    ) -> Result<SendOutcome, ScenarioError> {
        let process = self.call_producer(topic, config, |id| ScriptEntry::Send {
            id,
            record: record.to_entry(),
        })?;
        let (mut send_id, mut send_outcome) = (None, None);
        self.run_for(COMMAND_TIMEOUT, |event| {
            if let Fact::Client(fact) = &event.fact
                && event.process == process
            {
                // Do not overwrite the send result, because the current simulator input may still
                // produce more events.
                send_outcome = send_outcome.or_else(|| outcome(fact, &mut send_id));
            }
            send_outcome.is_some()
        });
        Ok(send_outcome.unwrap_or(SendOutcome::Unknown(ErrorCode::RequestTimedOut)))
    }

    /// Makes a transaction call on a transactional producer and waits for the call to return. The
    /// producer is started if this is its first call. To send records through this producer, use
    /// the same topic and configuration. Returns the same errors as [`Live::run_admin_command`].
    ///
    /// # Panics
    ///
    /// Panics if the call takes an argument (`send` or `sendOffsetsToTransaction`).
    #[doc(hidden)]
    pub fn transact(
        &mut self,
        topic: &str,
        config: &[(String, String)],
        call: TransactionCall,
    ) -> Result<TransactionCallOutcome, ScenarioError> {
        let keys = ProducerCall { at: Time::default(), call: Word(call), offsets: None };
        let process =
            self.call_producer(topic, config, |id| ScriptEntry::Transact { id, call: keys })?;
        let mut result = None;
        self.run_for(COMMAND_TIMEOUT, |event| {
            if event.process == process {
                let found = match &event.fact {
                    // `begin` returns immediately. The producer emits a separate result event only
                    // if the call fails.
                    Fact::Client(ClientFact::TransactionCalled {
                        call: TransactionCall::Begin,
                        ..
                    }) if call == TransactionCall::Begin => Some(TransactionCallOutcome::Done),
                    Fact::Client(ClientFact::TransactionReturned {
                        call: returned_call,
                        code,
                        ..
                    }) if *returned_call == call => Some(
                        code.map_or(TransactionCallOutcome::Done, TransactionCallOutcome::Failed),
                    ),
                    Fact::Client(ClientFact::TransactionCallRefused {
                        call: returned_call,
                        state,
                        ..
                    }) if *returned_call == call => Some(TransactionCallOutcome::Refused(*state)),
                    _ => None,
                };
                result = found.or(result);
            }
            result.is_some()
        });
        Ok(result.unwrap_or(TransactionCallOutcome::Failed(ErrorCode::RequestTimedOut)))
    }

    /// Schedules a call on the producer with this topic and configuration, and starts that producer
    /// if necessary.
    fn call_producer(
        &mut self,
        topic: &str,
        config: &[(String, String)],
        call: impl FnOnce(String) -> ScriptEntry,
    ) -> Result<ProcessId, ScenarioError> {
        let keys = ClientKeys::Producer(ProducerEntry {
            topic: topic.to_owned(),
            config: file::config(config.iter().cloned()),
            ..ProducerEntry::default()
        });
        let mut entries = Vec::new();
        let (id, number) = self.script.find_producer(&keys).unwrap_or_else(|| {
            let (id, number) = self.script.next_client('p');
            entries.push(ScriptEntry::Client { id: id.clone(), number, keys: Box::new(keys) });
            (id, number)
        });
        entries.push(call(id));
        self.execute(entries)?;
        Ok(client(number))
    }
}

/// Extracts the result of a send from the event `fact`, if it contains one. `first` identifies the
/// first send call that the producer received after the current session command was issued.
fn outcome(fact: &ClientFact, first: &mut Option<SendId>) -> Option<SendOutcome> {
    match fact {
        ClientFact::SendInvoked { send, .. } => {
            // The first new send belongs to this command, because the sends of any other pending
            // records started earlier.
            first.get_or_insert(*send);
            None
        }
        ClientFact::SendAcknowledged { partition, send, offset, .. } if *first == Some(*send) => {
            Some(SendOutcome::Acknowledged(*partition, *offset))
        }
        ClientFact::SendUnknown { send, code, .. } if *first == Some(*send) => {
            Some(SendOutcome::Unknown(*code))
        }
        ClientFact::SendFailed { send, code, .. } if *first == Some(*send) => {
            Some(SendOutcome::Refused(*code))
        }
        // If the topic's partitions are unknown, the producer rejects the record without emitting a
        // `SendInvoked` event.
        ClientFact::SendRefused { code, .. } if first.is_none() => {
            Some(SendOutcome::Refused(*code))
        }
        _ => None,
    }
}
