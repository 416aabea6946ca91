//! The output for browsers.
//!
//! * [`scene`] draws a run in pixels, and `export` writes the run that a command line asks for.
//! * [`page`] handles the requests of the web page, [`html`] assembles that page, and `server`
//!   serves it locally.
//! * [`chapter`] runs and draws the live figures of the course.
//! * [`site`] renders the book as web pages, `plain` renders it as text, and [`search`] searches
//!   it.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

pub mod chapter;
#[cfg(not(target_family = "wasm"))]
pub mod export;
pub mod html;
#[cfg(not(target_family = "wasm"))]
mod http;
#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
pub mod internal;
pub mod page;
#[cfg(not(target_family = "wasm"))]
pub mod plain;
pub mod scene;
pub mod search;
#[cfg(not(target_family = "wasm"))]
pub mod server;
pub mod site;

#[doc(hidden)]
pub use html::INDEX;
