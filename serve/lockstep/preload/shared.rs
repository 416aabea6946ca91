//! A table that all processes of a run share, and that outlives `exec` and restarts.
//!
//! The table is a mapped file next to the simulator's socket. It needs no lock, because only one
//! process of a run is running at any time.

use core::ptr::null_mut;

use crate::link;
use crate::random::Generator;
use crate::sys::{self, AT_FDCWD, Global};

/// The capacity of the table. The file is sparse, so unused slots take no space.
const SLOTS: usize = 1 << 18;

/// The meaning of an entry's key and value.
#[derive(Clone, Copy)]
pub enum Kind {
    /// The simulated ID for a real process ID.
    SimulatedId = 1,
    /// The real ID for a simulated process ID.
    RealId,
    /// The highest simulated process ID, with the key 0.
    HighestId,
    /// The real time at which the run started, with the key 0.
    RunStart,
    /// The real time of the last change that was noticed, for a file.
    RealChange,
    /// The simulated time of that change.
    SimulatedChange,
    /// The hash of the path of a Unix socket that the application has bound, without a value.
    BoundPath,
    /// The number of ephemeral ports that have been assigned, with the key 0.
    EphemeralPorts,
}

#[repr(C)]
struct Slot {
    /// The entry's [`Kind`], or 0 if the slot is free.
    kind: u64,
    key: u64,
    value: u64,
}

static TABLE: Global<*mut Slot> = Global::new(null_mut());

/// Maps the table, unless the process has inherited it. `socket` is the simulator's socket.
pub fn open(socket: &[u8]) {
    const O_RDWR_CREAT: usize = 0o102;
    const PROT_READ_WRITE: usize = 3;
    const MAP_SHARED: usize = 1;
    const MADV_RANDOM: usize = 1;
    const BYTES: usize = SLOTS * size_of::<Slot>();
    if !TABLE.with(|table| table.is_null()) {
        return;
    }
    let directory = &socket[..socket.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
    let path = [directory, b"/lockstep.table\0"].concat();
    // SAFETY: the path ends with a null byte, and the kernel chooses the address.
    unsafe {
        let fd = kernel!(OPENAT, AT_FDCWD, path.as_ptr(), O_RDWR_CREAT, 0o600);
        let address = kernel!(MMAP, 0, BYTES, PROT_READ_WRITE, MAP_SHARED, fd, 0);
        if address < 0 || kernel!(FTRUNCATE, fd, BYTES) < 0 {
            sys::exit_with("this process cannot map a file in the temporary directory");
        }
        // Reading ahead would fill the page cache with unused slots.
        kernel!(MADVISE, address, BYTES, MADV_RANDOM);
        TABLE.with(|table| *table = address as *mut Slot);
        if get(Kind::RunStart, 0).is_none() {
            set(Kind::RunStart, 0, sys::file_status(fd as i32).changed);
        }
        sys::close(fd as i32);
    }
}

/// Calls `access` with the slot of a key, or with the free slot in which the key belongs.
fn with_slot<R>(kind: Kind, key: u64, access: impl FnOnce(&mut Slot) -> R) -> R {
    let first = Generator::new(key).next() as usize % SLOTS;
    let result = TABLE.with(|table| {
        // SAFETY: a process maps the table before any of its threads is scheduled.
        let slots = unsafe { core::slice::from_raw_parts_mut(*table, SLOTS) };
        let fits = |slot: &Slot| slot.kind == 0 || (slot.kind, slot.key) == (kind as u64, key);
        let index = (first..SLOTS).chain(0..first).find(|index| fits(&slots[*index]))?;
        Some(access(&mut slots[index]))
    });
    result
        .unwrap_or_else(|| link::unsupported("libc for more than 100,000 new files and processes"))
}

pub fn get(kind: Kind, key: u64) -> Option<u64> {
    with_slot(kind, key, |slot| (slot.kind != 0).then_some(slot.value))
}

pub fn set(kind: Kind, key: u64, value: u64) {
    with_slot(kind, key, |slot| *slot = Slot { kind: kind as u64, key, value });
}

pub fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |hash, byte| Generator::new(hash ^ u64::from(*byte)).next())
}
