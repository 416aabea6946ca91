//! Loads a log from disk when the process starts.
//!
//! First, [`super::scan`] reads the segments. Recovery then updates the leader epoch cache by
//! removing the epochs that lie outside the log and adding any epochs that appear only in the
//! batches. If the leader epoch checkpoint contradicts the batches, recovery rebuilds the
//! checkpoint from the batches. The flushed offset is taken from the recovery point checkpoint and
//! clamped to the log's offset range.
//!
//! Invariant: after recovery, memory and disk agree, and loading the log again gives the same
//! result. If recovery rejects a log as inconsistent, the log's files are left untouched.
//!
//! Source: `LogLoader`, `UnifiedLog.create`.

use std::sync::Arc;

use super::checkpoint;
use super::epochs::EpochCache;
use super::load_types::{LoadError, LoadState};
use super::location::LogLocation;
use super::partition_log::PartitionLog;

use super::scan::Scan;
use tribunal_model::config::TopicConfig;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::{BatchFacts, LogFact, RecoveryFacts};
use tribunal_model::files::FileName;
use tribunal_model::ids::Offset;
use tribunal_model::internal::Repair;

impl PartitionLog {
    /// Loads the log at `location`, or creates it if it does not exist. Verifies every batch unless
    /// `was_clean` is true.
    ///
    /// Returns [`StorageError::Corrupt`] if the log is rejected as inconsistent, or another error
    /// if a disk operation fails.
    pub fn recover(
        location: impl Into<LogLocation>,
        config: TopicConfig,
        high_watermark: Offset,
        was_clean: bool,
        cx: &mut Context<'_>,
    ) -> Result<Self, StorageError> {
        let load_state = LoadState { high_watermark, was_clean, ..LoadState::default() };
        Self::load(location, config, load_state, cx).map_err(|error| match error {
            LoadError::Refused(reason) => {
                StorageError::Corrupt { what: "log", why: reason.to_string() }
            }
            LoadError::Failed(fault) => fault,
        })
    }

    /// Loads the log at `location`, or creates it if it does not exist. Corruption beyond the
    /// recovery point is not an error: the log is truncated at the first invalid batch.
    ///
    /// Returns a [`LoadError`] if the log is inconsistent or the disk fails.
    pub fn load(
        location: impl Into<LogLocation>,
        config: TopicConfig,
        load_state: LoadState,
        cx: &mut Context<'_>,
    ) -> Result<Self, LoadError> {
        let location = location.into();
        let loaded = Self::try_load(location, config, load_state, cx);
        if let Err(LoadError::Refused(reason)) = &loaded {
            cx.emit(LogFact::LogRefused { partition: location.partition, why: Arc::clone(reason) });
        }
        loaded
    }

    fn try_load(
        location: LogLocation,
        config: TopicConfig,
        load_state: LoadState,
        cx: &mut Context<'_>,
    ) -> Result<Self, LoadError> {
        let mut scan = Scan::new(location, config.index_interval_bytes, &load_state);
        scan.read_directory(cx)?;
        if scan.end().is_some_and(|end| end < load_state.log_start) {
            scan.drop_all(cx)?; // Every record is below the log start offset.
        }
        let is_intact = load_state.was_clean && scan.torn_bytes == 0;
        if !is_intact {
            // Flush the directory so that deleted segments cannot reappear after new records have
            // been appended. The flush also persists any segment deletions that happened just
            // before the crash.
            location.sync_partition_dir(cx)?;
        }
        let (batches, torn_bytes) = (std::mem::take(&mut scan.batches), scan.torn_bytes);
        let mut log = match scan.segments.pop() {
            None => Self::create_at(location, config, load_state.log_start, cx)?,
            Some(active) => {
                let (base, end) = (scan.segments.first().unwrap_or(&active).base(), active.end());
                Self {
                    location,
                    config,
                    start: load_state.log_start.max(base),
                    closed: Arc::new(scan.segments.into_iter().map(Arc::new).collect()),
                    active: Arc::new(active),
                    epochs: EpochCache::default(),
                    producers: Arc::default(),
                    // Only a flush may advance the recovery point. If log recovery advanced the
                    // recovery point and the broker crashed before the next flush, the unflushed
                    // segments would never be verified (`LogLoader.recoverLog`).
                    flushed: if is_intact {
                        end
                    } else {
                        load_state.recovery_point.max(base).min(end)
                    },
                    flushed_at: cx.mono(),
                    is_directory_unsynced: false,
                    is_directory_new: !is_intact,
                    fenced_by: None,
                    first_dirty: load_state.cleaned,
                    removed: Vec::new(),
                    truncations: 0,
                    is_sparse: scan.is_sparse,
                }
            }
        };
        if scan.has_gap {
            log.mark_sparse(cx)?;
        }
        log.recover_epochs(&batches, cx)?;
        log.load_producers(&scan.producer_snapshots, load_state.was_clean, cx)?;
        if !cx.is_repaired(Repair::RememberFiveBatches) {
            let end = log.end_offset();
            Arc::make_mut(&mut log.producers).limit_to_snapshot(end);
        }
        log.assert_invariants();
        log.active.assert_invariants();
        assert!(log.start >= load_state.log_start, "recovery must not restore deleted records");
        assert!(log.start >= log.first_segment_base(), "a log must start within its segments");
        assert!(
            is_intact || log.flushed <= load_state.recovery_point.max(log.start),
            "recovery must not mark unflushed records as flushed"
        );
        let recovery = RecoveryFacts {
            partition: location.partition,
            start: log.start_offset(),
            end: log.end_offset(),
            high_watermark: load_state.high_watermark.clamp(log.start_offset(), log.end_offset()),
            was_clean: load_state.was_clean,
            torn_bytes,
            epochs: log.epochs.entries().iter().map(|entry| (entry.epoch, entry.start)).collect(),
            batches,
        };
        cx.emit(LogFact::LogRecovered { recovery: Arc::new(recovery) });
        log.active.probe_indexes(location.partition, cx);
        Ok(log)
    }

    /// Loads the checkpointed epochs that lie within the log and adds any epochs that appear only
    /// in the batches. Ignores the checkpoint if it is corrupt or contradicts the batches.
    fn recover_epochs(
        &mut self,
        batches: &[Arc<BatchFacts>],
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let stored = match checkpoint::read_epochs(
            self.location.file(FileName::LeaderEpochCheckpoint),
            cx,
        ) {
            Ok(stored) => stored,
            Err(StorageError::Corrupt { .. }) => Vec::new(),
            Err(fault) => return Err(fault),
        };
        let mut epochs = EpochCache::default();
        for entry in &stored {
            epochs.assign(entry.epoch, entry.start);
        }
        self.reconcile_epochs(&mut epochs, batches);
        // If a batch's epoch does not match the checkpoint, the checkpoint is wrong, for example
        // because a rename was lost.
        let is_in_cache =
            |batch: &Arc<BatchFacts>| epochs.epoch_at(batch.base) == Some(batch.leader_epoch);
        if !batches.iter().filter(|batch| batch.base >= self.start).all(is_in_cache) {
            epochs = EpochCache::default();
            self.reconcile_epochs(&mut epochs, batches);
        }
        if epochs.entries() != stored {
            return self.write_epochs(epochs, cx);
        }
        self.epochs = epochs;
        Ok(())
    }

    /// Updates `epochs` by removing the epochs that lie outside the log and adding the epochs that
    /// appear in `batches`.
    fn reconcile_epochs(&self, epochs: &mut EpochCache, batches: &[Arc<BatchFacts>]) {
        epochs.truncate_from_end(self.end_offset());
        for batch in batches {
            if epochs.latest().is_none_or(|latest| batch.leader_epoch > latest) {
                epochs.assign(batch.leader_epoch, batch.base);
            }
        }
        epochs.truncate_from_start(self.start);
    }
}
