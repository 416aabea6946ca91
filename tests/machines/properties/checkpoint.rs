//! Tests that a checkpoint is replaced atomically, regardless of when the process is killed and
//! loses power.

use proptest::collection::btree_map;
use proptest::prelude::*;
use tribunal::config::Switch;
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{Offset, PartitionIndex, TopicId, TopicPartition};
use tribunal::log::checkpoint::{read, write};

use tribunal_tests::{Harness, TestDisk, cases};

const FILE: FilePath = FilePath {
    folder: tribunal::files::DirectoryPath::Root(tribunal::ids::LogDirectory::FIRST),
    name: FileName::HighWatermarkCheckpoint,
};

type Entries = Vec<(TopicPartition, Offset)>;

fn entries() -> impl Strategy<Value = Entries> {
    btree_map((0..9u32, 0..9u32), any::<u64>(), 0..9).prop_map(|offsets| {
        let entry = |((topic, partition), offset)| {
            (TopicPartition::new(TopicId(topic), PartitionIndex(partition)), Offset(offset))
        };
        offsets.into_iter().map(entry).collect()
    })
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn checkpoint_is_replaced_atomically(
        old in entries(),
        new in entries(),
        killed_after in 0..8u32,
        keep in 0..40u64
    ) {
        let mut harness = Harness::new();
        prop_assert_eq!(
            harness.with_context(|cx| read(FILE, cx)),
            Ok(Vec::new()),
            "no checkpoint has been written yet"
        );
        harness.with_context(|cx| write(FILE, &old, Switch::On, cx))
            .expect("the test disk has no faults");
        harness.run_until_killed(killed_after, |cx| write(FILE, &new, Switch::On, cx));
        harness.disk.lose_power_keeping(|unsynced| unsynced.min(keep));
        let found = harness.with_context(|cx| read(FILE, cx))
            .expect("the checkpoint file is intact");
        // the five operations are delete, append, sync, rename and directory sync
        let is_done = killed_after >= 5;
        prop_assert_eq!(&found, if is_done { &new } else { &old });
    }
}
