//! Reuses the partition lists of Fetch requests and responses, which are most of an idle cluster's
//! messages. The receiver of a message returns its list, and the next sender takes it.
//!
//! Invariant: a spare list is empty, so it has no effect on the events of a run.

use super::Context;
use crate::protocol::{FetchPartition, FetchRequest, FetchResponse, FetchedPartition};

/// The number of lists of each type that are kept.
const LISTS_MAX: usize = 64;
/// The capacity of the largest list that is kept. Otherwise, every small fetch could end up with
/// the memory of a large one.
const CAPACITY_MAX: usize = 64;

/// The lists of the Fetch requests and responses that have been handled.
#[derive(Debug, Default)]
pub struct SpareLists {
    requests: Vec<Vec<FetchPartition>>,
    responses: Vec<Vec<FetchedPartition>>,
}

#[inline]
fn keep<T>(mut list: Vec<T>, spare: &mut Vec<Vec<T>>) {
    if spare.len() < LISTS_MAX && list.capacity() <= CAPACITY_MAX {
        list.clear();
        spare.push(list);
    }
}

#[doc(hidden)]
impl<'a> Context<'a> {
    pub fn set_spare_lists(&mut self, lists: &'a mut SpareLists) {
        self.spare_lists = Some(lists);
    }

    /// Returns an empty list for the partitions of a Fetch request.
    #[inline]
    pub fn fetch_request_list(&mut self) -> Vec<FetchPartition> {
        self.spare_lists.as_mut().and_then(|it| it.requests.pop()).unwrap_or_default()
    }

    /// Returns an empty list for the partitions of a Fetch response.
    #[inline]
    pub fn fetch_response_list(&mut self) -> Vec<FetchedPartition> {
        self.spare_lists.as_mut().and_then(|it| it.responses.pop()).unwrap_or_default()
    }

    /// Keeps the list of a request that is no longer needed.
    #[inline]
    pub fn reuse_fetch_request(&mut self, request: FetchRequest) {
        if let Some(lists) = &mut self.spare_lists {
            keep(request.partitions, &mut lists.requests);
        }
    }

    /// Keeps the list of a response that is no longer needed.
    #[inline]
    pub fn reuse_fetch_response(&mut self, response: FetchResponse) {
        if let Some(lists) = &mut self.spare_lists {
            keep(response.partitions, &mut lists.responses);
        }
    }
}
