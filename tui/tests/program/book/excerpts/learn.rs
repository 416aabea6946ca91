//! Excerpts of `tribunal learn` output for the page on exercises.

use super::{Excerpt, excerpt};

pub const LEARN: &[Excerpt] = &[
    excerpt("learn-list.txt", "learn", &[("Exercises: ", "06-durable")]),
    excerpt("learn-next.txt", "learn next", &[]),
    excerpt("learn-check.txt", "learn check 0", &[]),
    excerpt("learn-durable.txt", "learn check 6", &[("Failed goal: ", "see ")]),
    excerpt("learn-shop.txt", "learn next 03-shop-faint", &[("With two crashes, ", "late.")]),
    excerpt("learn-kept.txt", "learn check 06-kept", &[("Failed goal: ", "see ")]),
];
