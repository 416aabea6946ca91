//! Tribunal's web page as a WebAssembly module with no imports. The logic lives in
//! `web/site/src/page`, and this crate only passes strings in and out.
//!
//! The caller allocates a buffer with [`room`], writes a request into it, calls [`answer`], and
//! reads [`length`] bytes from the returned pointer.
//!
//! The exports use `no_mangle`, which is an unsafe attribute because two symbols with the same name
//! would cause undefined behavior. The crate contains no other unsafe code.

use std::cell::RefCell;
use std::panic::set_hook;

use tribunal::scenario::Scenario;
use tribunal::sim::host::{RunOptions, run};
use tribunal::trace::Recorder;
use tribunal_site::page::Page;

thread_local! {
    static PAGE: RefCell<Page> = RefCell::default();
    /// The buffer that holds the request and then its response.
    static TEXT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Allocates a request buffer of the given size and returns a pointer to it.
#[unsafe(no_mangle)]
pub extern "C" fn room(bytes: usize) -> *const u8 {
    set_hook(Box::new(|panic| PANIC.with_borrow_mut(|text| *text = panic.to_string())));
    TEXT.with_borrow_mut(|text| {
        text.clear();
        text.resize(bytes, 0);
        text.as_ptr()
    })
}

/// Handles the request in the buffer and returns a pointer to the response.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> *const u8 {
    let request = TEXT.take();
    let reply = PAGE.with_borrow_mut(|page| page.handle_json(&String::from_utf8_lossy(&request)));
    put(reply)
}

/// Returns the length of the most recent output, in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn length() -> usize {
    TEXT.with_borrow(Vec::len)
}

/// Returns a pointer to the message of the panic that terminated the module.
#[unsafe(no_mangle)]
pub extern "C" fn panicked() -> *const u8 {
    put(PANIC.take())
}

/// Runs the scenario in the buffer and returns its trace hash, or 0 if the scenario is invalid. A
/// test compares this hash with the hash that the native binary computes.
#[unsafe(no_mangle)]
pub extern "C" fn hash(seed: u64) -> u64 {
    let text = TEXT.take();
    let Ok(scenario) = Scenario::read(&String::from_utf8_lossy(&text), "scenario.toml") else {
        return 0;
    };
    let mut recorder = Recorder::new(false);
    run(&scenario, &RunOptions::from_seed(seed), &mut |event, line| recorder.observe(event, line));
    recorder.hash()
}

fn put(text: String) -> *const u8 {
    TEXT.with_borrow_mut(|place| {
        *place = text.into_bytes();
        place.as_ptr()
    })
}
