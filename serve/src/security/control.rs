//! The token that protects the control port of a secured cluster.
//!
//! Control commands bypass the ACLs, and every local user can connect to a loopback port. The token
//! limits control to the programs that can read the directory of credentials.

use std::fmt;
use std::path::{Path, PathBuf};

use ring::digest::{SHA256, digest};

use super::files::renew;
use super::scram::random_hex;

/// A random secret that each request to the control port must contain.
#[derive(Clone)]
#[non_exhaustive]
pub struct ControlToken(String);

impl ControlToken {
    #[must_use]
    pub fn generate() -> Self {
        Self(random_hex())
    }

    /// Returns the path of the token's file in a directory of credentials.
    #[must_use]
    pub fn path(directory: &Path) -> PathBuf {
        directory.join("control.token")
    }

    /// Writes the token to [`ControlToken::path`], where only the file's owner can read it. Returns
    /// an error if the file cannot be written.
    pub fn save(&self, directory: &Path) -> Result<(), String> {
        renew(&Self::path(directory), &self.0)
    }

    /// Returns the token, for a child process that needs it.
    #[must_use]
    pub fn secret(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn matches(&self, presented: &str) -> bool {
        // Compare digests, so that the duration of the comparison reveals nothing about the token.
        digest(&SHA256, self.0.as_bytes()).as_ref()
            == digest(&SHA256, presented.as_bytes()).as_ref()
    }
}

impl fmt::Debug for ControlToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlToken").finish_non_exhaustive()
    }
}
