//! The exercises of the course.
//!
//! * [`learn`] contains the exercises and their grader, and [`lessons`] lists the lessons that lead
//!   to them.
//! * `lab` runs and grades the programs that students write in the labs.
//! * `student` and `watching` implement a student's commands, and `grading` and `verifying`
//!   implement a teacher's commands.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

#![cfg_attr(target_family = "wasm", allow(dead_code, reason = "the web page grades no labs"))]

#[cfg(not(target_family = "wasm"))]
pub mod grading;
#[doc(hidden)]
pub mod internal;
#[cfg(not(target_family = "wasm"))]
mod lab;
pub mod learn;
#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
pub mod lesson_progress;
pub mod lessons;
#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
pub mod shared_work;
#[cfg(not(target_family = "wasm"))]
pub mod student;
#[cfg(not(target_family = "wasm"))]
pub mod verifying;
#[cfg(not(target_family = "wasm"))]
pub mod watching;
