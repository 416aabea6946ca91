//! Compares the sorted map with `BTreeMap`. The same calls must return the same results and leave
//! the same entries in the same order.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use proptest::prelude::*;

use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_tests::{cases, quick_or};

#[derive(Clone, Debug)]
enum Call {
    Insert(u16, u8),
    Fill(u16, u16),
    Remove(u16),
    Entry(u16),
    Change(u16),
    Retain(u16),
    SplitOff(u16),
    PopFirst,
    PopLast,
}

fn calls() -> impl Strategy<Value = Vec<Call>> {
    let key = 0_u16..1_500;
    let call = prop_oneof![
        6 => (key.clone(), any::<u8>()).prop_map(|(key, value)| Call::Insert(key, value)),
        2 => (key.clone(), 0_u16..400).prop_map(|(key, count)| Call::Fill(key, count)),
        4 => key.clone().prop_map(Call::Remove),
        2 => key.clone().prop_map(Call::Entry),
        2 => key.clone().prop_map(Call::Change),
        1 => (2_u16..9).prop_map(Call::Retain),
        1 => key.prop_map(Call::SplitOff),
        1 => Just(Call::PopFirst),
        1 => Just(Call::PopLast),
    ];
    prop::collection::vec(call, 1..60)
}

fn assert_same(map: &SortedMap<u16, u8>, model: &BTreeMap<u16, u8>) -> Result<(), TestCaseError> {
    prop_assert_eq!(map.len(), model.len());
    prop_assert_eq!(map.is_empty(), model.is_empty());
    prop_assert!(map.iter().eq(model.iter()));
    prop_assert!(map.iter().rev().eq(model.iter().rev()));
    prop_assert!(map.clone().into_iter().eq(model.clone()));
    prop_assert_eq!(map.first_key_value(), model.first_key_value());
    prop_assert_eq!(map.last_key_value(), model.last_key_value());
    prop_assert_eq!(format!("{map:?}"), format!("{model:?}"));
    Ok(())
}

proptest! {
    #![proptest_config(cases(quick_or(25, 200)))]

    #[test]
    fn sorted_map_matches_btree_map(calls in calls(), from in 0_u16..1_500, to in 0_u16..1_500) {
        let (mut map, mut model) = (SortedMap::new(), BTreeMap::new());
        for call in calls {
            match call {
                Call::Insert(key, value) => prop_assert_eq!(
                    map.insert(key, value), model.insert(key, value)
                ),
                Call::Fill(key, count) => {
                    let entries = (key..key + count).map(|key| (key, 1));
                    map.extend(entries.clone());
                    model.extend(entries);
                }
                Call::Remove(key) => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                Call::Entry(key) => prop_assert_eq!(
                    map.entry(key).or_insert(7), model.entry(key).or_insert(7)
                ),
                Call::Change(key) => prop_assert_eq!(map.get_mut(&key), model.get_mut(&key)),
                Call::Retain(part) => {
                    map.retain(|key, _| key % part != 0);
                    model.retain(|key, _| key % part != 0);
                }
                Call::SplitOff(key) => assert_same(&map.split_off(&key), &model.split_off(&key))?,
                Call::PopFirst => prop_assert_eq!(map.pop_first(), model.pop_first()),
                Call::PopLast => prop_assert_eq!(map.pop_last(), model.pop_last()),
            }
            assert_same(&map, &model)?;
        }
        if from <= to {
            prop_assert!(map.range(from..to).eq(model.range(from..to)));
            prop_assert!(map.range(from..=to).rev().eq(model.range(from..=to).rev()));
            prop_assert!(map.range(..to).eq(model.range(..to)));
            let behind = (Bound::Excluded(from), Bound::Unbounded);
            prop_assert!(map.range(behind).eq(model.range(behind)));
        } else {
            prop_assert_eq!(map.range(from..to).count(), 0);
        }
        let set: SortedSet<u16> = model.keys().copied().collect();
        prop_assert!(set.iter().eq(model.keys()));
        prop_assert_eq!(set.contains(&from), model.contains_key(&from));
        prop_assert_eq!(map.get_key_value(&from), model.get_key_value(&from));
        let (model, other): (BTreeSet<u16>, _) = (model.into_keys().collect(), [from, to]);
        prop_assert_eq!(set.get(&from), model.get(&from));
        prop_assert_eq!(set.is_disjoint(&other.into()), model.is_disjoint(&other.into()));
        prop_assert_eq!(set.cmp(&other.into()), model.cmp(&other.into()));
    }
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn stable_sort_matches_the_standard_sort(
        mut pairs in prop::collection::vec((0..8_u8, any::<u8>()), 0..60)
    ) {
        let mut expected = pairs.clone();
        expected.sort_by_key(|(key, _)| *key);
        tribunal_model::sorted::StableSort::stable_sort_by_key(
            pairs.as_mut_slice(), |(key, _)| *key
        );
        prop_assert_eq!(pairs, expected);
    }
}
