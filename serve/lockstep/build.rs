//! Compiles `preload` into a shared library, which `src/lib.rs` embeds. Cargo cannot yet depend on
//! another target's artifact.

#![allow(
    clippy::disallowed_methods,
    reason = "a build script receives its input in environment variables"
)]

use std::env::var;
use std::error::Error;
use std::path::PathBuf;
use std::process::Command;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=preload");
    println!("cargo::rerun-if-changed=src/protocol.rs");
    let (library, target) = (PathBuf::from(var("OUT_DIR")?).join("preload.so"), var("TARGET")?);
    if !["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"].contains(&target.as_str()) {
        return Ok(std::fs::write(library, [])?);
    }
    let mut rustc = Command::new(var("RUSTC")?);
    rustc.args([
        "preload/lib.rs",
        "--crate-name=preload",
        "--crate-type=cdylib",
        "--edition=2024",
        "--cfg=embedded",
    ]);
    // The unwind tables let `pthread_exit` pass through the library's frames.
    rustc.args([
        "-Copt-level=2",
        "-Cpanic=abort",
        "-Clto=fat",
        "-Cforce-unwind-tables=yes",
        "-Cstrip=debuginfo",
    ]);
    rustc.args(["--target", &target, "-o"]).arg(&library);
    rustc.args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    let output = rustc.output()?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        // `PROFILE` is also `release` in the profiles that inherit from it.
        if var("PROFILE")? == "release" || var("HOST")? == target {
            eprintln!("{errors}");
            return Err("cannot build the library for `tribunal test --simulated-time`".into());
        }
        // `cargo check` for another system has no linker.
        println!(
            "cargo::warning=`tribunal test --simulated-time` is unavailable, because its library \
             could not be built:"
        );
        errors.lines().for_each(|line| println!("cargo::warning={line}"));
        std::fs::write(library, [])?;
    }
    Ok(())
}
