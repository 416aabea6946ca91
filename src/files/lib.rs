//! How Tribunal reads its users' files and writes its own.
//!
//! Every input becomes text through [`decode`], and every output is written by a [`PendingFile`],
//! usually through [`write()`]. The rules about encodings, compression and files that already exist
//! are therefore the same for all commands.
//!
//! This crate is not an API, and may change in any release.

mod gzip;
mod output;
mod private;
mod text;

pub use gzip::{compress, is_gzip_name, read_bytes, starts_with};
pub use output::{Kind, PendingFile, create_new, write};
pub use private::{create_private_directory, prepare_trace_directory};
pub use text::{decode, read_properties, read_text, with_line_feeds};
