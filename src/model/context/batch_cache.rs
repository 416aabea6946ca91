//! Shares the decoded records of a batch among the replicas that append or recover that batch.
//!
//! Invariant: the cache has no effect on the events of a run, because a cached description is used
//! only for a batch that has exactly the same bytes.

use std::sync::Arc;

use bytes::Bytes;

use super::Context;
use crate::error::StorageError;
use crate::event::BatchFacts;
use crate::record::{BatchHeader, facts_of, verify};

const CAPACITY: usize = 4096;
/// The size of the largest cached batch.
const BATCH_BYTES_MAX: usize = 16 * 1024;
/// The maximum size of all cached batches, which limits the deleted data that the cache keeps alive.
const TOTAL_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The position of the two low bytes of the checksum in a batch header.
const CHECKSUM_LOW_OFFSET: usize = 19;

/// The descriptions of recently appended valid batches, indexed by the low bits of their checksums.
#[derive(Debug, Default)]
pub struct BatchCache {
    entries: Vec<Option<Box<CachedBatch>>>,
    /// The number of bytes inserted since the cache was last cleared.
    inserted_bytes: usize,
}

#[derive(Debug)]
struct CachedBatch {
    bytes: Bytes,
    header: BatchHeader,
    facts: Arc<BatchFacts>,
}

impl BatchCache {
    #[inline]
    fn index_of(bytes: &[u8]) -> Option<usize> {
        let low = bytes.get(CHECKSUM_LOW_OFFSET..)?.first_chunk()?;
        Some(usize::from(u16::from_be_bytes(*low)) % CAPACITY)
    }

    #[inline]
    fn get(&self, bytes: &[u8]) -> Option<&CachedBatch> {
        let entry = self.entries.get(Self::index_of(bytes)?)?.as_deref()?;
        // Replicas usually share one buffer, so the contents rarely have to be compared.
        (std::ptr::eq(&*entry.bytes, bytes) || entry.bytes == bytes).then_some(entry)
    }

    /// Stores a batch unless it is too large or has an invalid checksum.
    fn insert(&mut self, bytes: &Bytes, facts: &Arc<BatchFacts>) {
        if bytes.len() > BATCH_BYTES_MAX {
            return;
        }
        let Ok(header) = verify(bytes) else { return };
        self.inserted_bytes += bytes.len();
        if self.entries.is_empty() || self.inserted_bytes > TOTAL_BYTES_MAX {
            self.entries.clear();
            self.entries.resize_with(CAPACITY, || None);
            self.inserted_bytes = bytes.len();
        }
        if let Some(entry) = Self::index_of(bytes).and_then(|index| self.entries.get_mut(index)) {
            let (bytes, facts) = (bytes.clone(), Arc::clone(facts));
            *entry = Some(Box::new(CachedBatch { bytes, header, facts }));
        }
    }
}

impl<'a> Context<'a> {
    #[doc(hidden)]
    pub fn set_batch_cache(&mut self, cache: &'a mut BatchCache) {
        self.batch_cache = Some(cache);
    }

    /// Like [`verify`], but reuses the result for a recently appended batch with the same bytes.
    #[doc(hidden)]
    #[inline]
    pub fn verify_batch(&self, bytes: &[u8]) -> Result<BatchHeader, StorageError> {
        self.cached_batch(bytes).map_or_else(|| verify(bytes), |cached| Ok(cached.header))
    }

    /// Like [`facts_of`], but reuses the result if another replica has recently appended the same
    /// batch. `header` must be the header of `bytes`.
    #[doc(hidden)]
    pub fn batch_facts(
        &mut self,
        header: &BatchHeader,
        bytes: &Bytes,
    ) -> Result<Arc<BatchFacts>, StorageError> {
        if let Some(cached) = self.cached_batch(bytes) {
            return Ok(Arc::clone(&cached.facts));
        }
        let facts = Arc::new(facts_of(header, bytes)?);
        if let Some(cache) = &mut self.batch_cache {
            cache.insert(bytes, &facts);
        }
        Ok(facts)
    }

    #[inline]
    fn cached_batch(&self, bytes: &[u8]) -> Option<&CachedBatch> {
        self.batch_cache.as_ref()?.get(bytes)
    }
}
