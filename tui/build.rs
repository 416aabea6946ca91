//! Lets the linker merge identical functions, if it can.
//!
//! Unoptimized crates instantiate the same generic code for many types, and those copies are a tenth
//! of the program. LLD, mold and gold can merge them, but GNU ld rejects the option.

use std::env;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const OPTION: &str = "-Wl,--icf=all";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if links_with_option() == Some(true) {
        println!("cargo::rustc-link-arg-bins={OPTION}");
    }
}

/// Links an empty program with the compiler, the linker and the flags of this build.
#[allow(clippy::disallowed_methods, reason = "Cargo configures a build through the environment")]
fn links_with_option() -> Option<bool> {
    env::var("CARGO_CFG_TARGET_OS").ok().filter(|system| system == "linux")?;
    let directory = PathBuf::from(env::var_os("OUT_DIR")?);
    let source = directory.join("empty.rs");
    std::fs::write(&source, "fn main() {}").ok()?;
    let linker = env::var("RUSTC_LINKER").ok().map(|linker| format!("-Clinker={linker}"));
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let output = Command::new(env::var_os("RUSTC").unwrap_or_else(|| OsString::from("rustc")))
        .args(["--target", &env::var("TARGET").ok()?, &format!("-Clink-arg={OPTION}")])
        .args(linker)
        .args(flags.split('\x1f').filter(|flag| !flag.is_empty()))
        .arg("--out-dir")
        .args([directory, source])
        .stdin(Stdio::null())
        .output()
        .ok()?;
    Some(output.status.success() && output.stderr.is_empty())
}
