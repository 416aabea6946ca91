//! Shares the decoded records of a batch among the replicas that append that batch.
//!
//! Invariant: the cache has no effect on the events of a run, because a cached description is used
//! only for a batch that has exactly the same bytes.

use std::sync::Arc;

use bytes::Bytes;

use super::Context;
use crate::error::StorageError;
use crate::event::BatchFacts;
use crate::record::{BatchHeader, facts_of};

const CAPACITY: usize = 256;
/// The size of the largest cached batch, which limits the deleted data that the cache keeps alive.
const BATCH_BYTES_MAX: usize = 16 * 1024;

/// The descriptions of recently appended batches, indexed by the low bits of their checksums.
#[derive(Debug, Default)]
pub struct BatchCache(Vec<Option<(Bytes, Arc<BatchFacts>)>>);

impl<'a> Context<'a> {
    #[doc(hidden)]
    pub fn set_batch_cache(&mut self, cache: &'a mut BatchCache) {
        self.batch_cache = Some(cache);
    }

    /// Like [`facts_of`], but reuses the result if another replica has recently appended the same
    /// batch. `header` must be the header of `bytes`.
    #[doc(hidden)]
    pub fn batch_facts(
        &mut self,
        header: &BatchHeader,
        bytes: &Bytes,
    ) -> Result<Arc<BatchFacts>, StorageError> {
        let entry = self.batch_cache.as_mut().and_then(|BatchCache(entries)| {
            if entries.is_empty() {
                entries.resize(CAPACITY, None);
            }
            entries.get_mut(header.crc as usize % CAPACITY)
        });
        if let Some(Some((cached, facts))) = entry.as_deref()
            && cached == bytes
        {
            return Ok(Arc::clone(facts));
        }
        let facts = Arc::new(facts_of(header, bytes)?);
        if let Some(entry) = entry.filter(|_| bytes.len() <= BATCH_BYTES_MAX) {
            *entry = Some((bytes.clone(), Arc::clone(&facts)));
        }
        Ok(facts)
    }
}
