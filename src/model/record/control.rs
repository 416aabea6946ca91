//! Control records, which include transaction markers and the quorum's internal records in the
//! metadata log.
//!
//! Control records have offsets like other records, but consumers never return them to
//! applications.
//!
//! Source: `ControlRecordType`, `EndTransactionMarker` (KIP-98), `LeaderChangeMessage` (KIP-595),
//! `SnapshotHeaderRecord` and `SnapshotFooterRecord` (KIP-630), `VotersRecord` (KIP-853).
//!
//! The KRaft version record and voter endpoints are not modeled.

use bytes::{Buf, Bytes};

use super::batch::Record;
use super::builder::BatchBuilder;
use super::header::corrupt;
use super::stamp::stamp_transactional;
use super::varint::{put_unsigned, take_unsigned};
use crate::error::StorageError;
use crate::ids::ProducerIdentity;
use crate::time::Timestamp;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlRecord {
    /// The marker of an aborted transaction.
    Abort {
        /// The epoch of the transaction coordinator that wrote the marker.
        coordinator_epoch: i32,
    },
    /// The marker of a committed transaction.
    Commit {
        /// The epoch of the transaction coordinator that wrote the marker.
        coordinator_epoch: i32,
    },
    /// The first record of a leader's epoch in the metadata log.
    LeaderChange {
        /// The leader's node id.
        leader: i32,
        /// The node ids of all voters.
        voters: Vec<i32>,
        /// The voters that voted for the leader.
        granting_voters: Vec<i32>,
    },
    /// The first record of a snapshot.
    SnapshotHeader {
        /// The latest timestamp among the records that the snapshot replaces, in milliseconds.
        last_contained_log_timestamp: i64,
    },
    /// The last record of a snapshot.
    SnapshotFooter,
    /// A new set of voters, which takes effect at this record's offset.
    Voters {
        /// The complete list of voters.
        voters: Vec<ControlVoter>,
    },
}

/// A voter in [`ControlRecord::Voters`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlVoter {
    /// The voter's node id.
    pub id: i32,
    /// The voter's directory id. Kafka's ids are 16 bytes long, but the simulator uses only the
    /// last four bytes. `None` is encoded as zero.
    pub directory: Option<u32>,
}

const ABORT: i16 = 0;
const COMMIT: i16 = 1;
const LEADER_CHANGE: i16 = 2;
const SNAPSHOT_HEADER: i16 = 3;
const SNAPSHOT_FOOTER: i16 = 4;
const VOTERS: i16 = 6;

impl ControlRecord {
    /// Returns a control batch that contains only this record.
    #[must_use]
    pub fn batch(&self, timestamp: Timestamp) -> Bytes {
        let mut builder = BatchBuilder::control(timestamp);
        builder.append(timestamp, Some(&self.key()), Some(&self.value()), &[]);
        builder.build()
    }

    /// Returns the marker batch that a coordinator writes to end a producer's transaction.
    #[must_use]
    pub fn marker(
        is_commit: bool,
        coordinator_epoch: i32,
        producer: ProducerIdentity,
        timestamp: Timestamp,
    ) -> Bytes {
        let end = if is_commit {
            Self::Commit { coordinator_epoch }
        } else {
            Self::Abort { coordinator_epoch }
        };
        stamp_transactional(&end.batch(timestamp), producer)
    }

    /// Encodes the record's key, which contains the version and the control record type.
    #[must_use]
    pub fn key(&self) -> Vec<u8> {
        let number = match self {
            Self::Abort { .. } => ABORT,
            Self::Commit { .. } => COMMIT,
            Self::LeaderChange { .. } => LEADER_CHANGE,
            Self::SnapshotHeader { .. } => SNAPSHOT_HEADER,
            Self::SnapshotFooter => SNAPSHOT_FOOTER,
            Self::Voters { .. } => VOTERS,
        };
        [[0, 0], number.to_be_bytes()].concat()
    }

    /// Encodes the record's value using version 0 of its schema.
    #[must_use]
    pub fn value(&self) -> Vec<u8> {
        let mut out = vec![0, 0];
        match self {
            Self::Abort { coordinator_epoch } | Self::Commit { coordinator_epoch } => {
                out.extend_from_slice(&coordinator_epoch.to_be_bytes());
            }
            Self::LeaderChange { leader, voters, granting_voters } => {
                out.extend_from_slice(&leader.to_be_bytes());
                put_voters(voters, &mut out);
                put_voters(granting_voters, &mut out);
                out.push(0);
            }
            Self::SnapshotHeader { last_contained_log_timestamp } => {
                out.extend_from_slice(&last_contained_log_timestamp.to_be_bytes());
                out.push(0);
            }
            Self::SnapshotFooter => out.push(0),
            Self::Voters { voters } => {
                put_count(voters.len(), &mut out);
                for voter in voters {
                    put_control_voter(*voter, &mut out);
                }
                out.push(0);
            }
        }
        out
    }

    /// Decodes a control record. Returns [`StorageError::Corrupt`] if the type is not modeled, or
    /// [`StorageError::Truncated`] if the record is incomplete.
    pub fn decode(record: &Record) -> Result<Self, StorageError> {
        let mut key = record.key.as_deref().unwrap_or_default();
        let mut value = record.value.as_deref().unwrap_or_default();
        // Unknown versions are parsed as version 0, as in `ControlRecordType.parseTypeId`.
        let _version = take_i16(&mut key)?;
        let number = take_i16(&mut key)?;
        let _version = take_i16(&mut value)?;
        match number {
            ABORT => Ok(Self::Abort { coordinator_epoch: take_i32(&mut value)? }),
            COMMIT => Ok(Self::Commit { coordinator_epoch: take_i32(&mut value)? }),
            LEADER_CHANGE => Ok(Self::LeaderChange {
                leader: take_i32(&mut value)?,
                voters: take_voters(&mut value)?,
                granting_voters: take_voters(&mut value)?,
            }),
            SNAPSHOT_HEADER => Ok(Self::SnapshotHeader {
                last_contained_log_timestamp: value
                    .try_get_i64()
                    .map_err(|_| StorageError::Truncated("control record"))?,
            }),
            SNAPSHOT_FOOTER => Ok(Self::SnapshotFooter),
            VOTERS => {
                let count = take_unsigned(&mut value)?.saturating_sub(1);
                let voters =
                    (0..count)
                        .map(|_| take_control_voter(&mut value))
                        .collect::<Result<_, StorageError>>()?;
                Ok(Self::Voters { voters })
            }
            _ => Err(corrupt(&format!("control record of type {number}"))),
        }
    }
}

/// Appends the voters as a compact array: the length plus one, followed by each voter with no
/// tagged fields.
fn put_voters(voters: &[i32], out: &mut Vec<u8>) {
    put_count(voters.len(), out);
    for voter in voters {
        out.extend_from_slice(&voter.to_be_bytes());
        out.push(0);
    }
}

fn put_count(count: usize, out: &mut Vec<u8>) {
    put_unsigned(u64::try_from(count).expect("the number of voters fits in a u64") + 1, out);
}

/// Appends a voter's node id, 16-byte directory id, empty endpoint list, supported version range
/// and empty tagged fields.
fn put_control_voter(voter: ControlVoter, out: &mut Vec<u8>) {
    out.extend_from_slice(&voter.id.to_be_bytes());
    out.extend_from_slice(&u128::from(voter.directory.unwrap_or(0)).to_be_bytes());
    out.push(1);
    out.extend_from_slice(&[0, 0, 0, 1, 0, 0]);
}

fn take_control_voter(input: &mut &[u8]) -> Result<ControlVoter, StorageError> {
    let id = take_i32(input)?;
    let directory = input.try_get_u128().map_err(|_| StorageError::Truncated("control record"))?;
    let directory = u32::try_from(directory)
        .map_err(|_| corrupt("the directory ID has an unsupported format"))?;
    // A compact array stores its length plus one, so 1 means an empty array (KIP-482).
    if take_unsigned(input)? != 1 {
        return Err(corrupt("voter endpoints are not supported"));
    }
    for _ in 0..2 {
        take_i16(input)?;
    }
    if take_unsigned(input)? != 0 || take_unsigned(input)? != 0 {
        return Err(corrupt("a voter has unknown fields"));
    }
    Ok(ControlVoter { id, directory: (directory != 0).then_some(directory) })
}

fn take_voters(input: &mut &[u8]) -> Result<Vec<i32>, StorageError> {
    let count = take_unsigned(input)?.saturating_sub(1);
    let mut voters = Vec::new();
    for _ in 0..count {
        voters.push(take_i32(input)?);
        if take_unsigned(input)? != 0 {
            return Err(corrupt("a voter has unknown fields"));
        }
    }
    Ok(voters)
}

fn take_i16(input: &mut &[u8]) -> Result<i16, StorageError> {
    input.try_get_i16().map_err(|_| StorageError::Truncated("control record"))
}

fn take_i32(input: &mut &[u8]) -> Result<i32, StorageError> {
    input.try_get_i32().map_err(|_| StorageError::Truncated("control record"))
}
