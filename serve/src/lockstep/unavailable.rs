//! Replaces `tree` on the systems that have no simulated time.

use std::io;
use std::path::Path;
use std::process::Command;

use tribunal_core::sim::clock::Clock;
use tribunal_core::sim::world::World;
use tribunal_core::time::Instant;

use super::{Brokers, Lockstep};

pub(crate) struct SingleProcessor;

impl SingleProcessor {
    pub fn claim() -> Self {
        Self
    }
}

#[derive(Debug)]
pub(crate) enum ProcessTree {}

impl ProcessTree {
    pub fn prepare(_: &mut Command, _: &Path, _: &Lockstep) -> Result<Self, String> {
        Err(super::unavailability().unwrap_or_default().to_owned())
    }

    pub fn start<P>(
        &mut self,
        _: &mut Lockstep,
        _: impl FnOnce() -> io::Result<P>,
        _: fn(&P) -> u32,
    ) -> io::Result<P> {
        match *self {}
    }

    pub fn next_step(&self, _: &Clock) -> Option<Instant> {
        match *self {}
    }

    pub fn has_exited(&self) -> bool {
        match *self {}
    }

    pub fn terminate(&mut self) {
        match *self {}
    }

    pub fn step(
        &mut self,
        _: (&str, &Clock, &World),
        _: &mut Lockstep,
        _: &mut dyn Brokers,
    ) -> Result<(), String> {
        match *self {}
    }
}
