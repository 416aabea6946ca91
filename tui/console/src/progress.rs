//! A progress bar on standard error. The bar is shown only if standard error is a terminal.

use std::io::{IsTerminal as _, Write as _};

const WIDTH: u64 = 40;

pub struct ProgressBar {
    is_shown: bool,
}

impl ProgressBar {
    #[must_use]
    pub fn new(is_enabled: bool) -> Self {
        Self { is_shown: is_enabled && std::io::stderr().is_terminal() }
    }

    /// Draws the bar, followed by a text such as `3/12 runs`, where `label` is the part after the
    /// numbers.
    pub fn show(&self, done: u64, total: u64, label: &str) {
        if !self.is_shown {
            return;
        }
        let filled = done.saturating_mul(WIDTH) / total.max(1);
        let bar: String =
            (0..WIDTH).map(|column| if column < filled { '█' } else { '·' }).collect();
        let mut out = std::io::stderr().lock();
        let _ = write!(out, "\r{bar} {done}/{total} {label} \x1b[K");
        let _ = out.flush();
    }

    pub fn clear(&self) {
        if self.is_shown {
            let _ = write!(std::io::stderr().lock(), "\r\x1b[K");
        }
    }
}
