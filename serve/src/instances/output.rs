//! Collects the standard output and the standard error of an instance.
//!
//! The output goes to a file, because an instance that filled a pipe would block, and in simulated
//! time it would block the simulator.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::path::Path;

/// The maximum length of a line in bytes. The rest of a longer line is dropped.
const LINE_MAX: usize = 1_000;
/// The number of lines that are kept for a report.
const TAIL_LINES: usize = 20;
/// The size in bytes at which the file is emptied after it has been read.
const FILE_MAX: u64 = 16 << 20;
/// The JVM prints this line because of the options that Tribunal passes.
const JVM_NOTICE: &str = "Picked up JAVA_TOOL_OPTIONS";

#[derive(Debug)]
pub(super) struct Output {
    writer: File,
    reader: File,
    position: u64,
    partial_line: Vec<u8>,
    pub tail: VecDeque<String>,
}

impl Output {
    pub fn create(path: &Path) -> io::Result<Self> {
        let mut options = File::options();
        // An application can print its records and its credentials.
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let writer = options.append(true).create(true).open(path)?;
        Ok(Self {
            writer,
            reader: File::open(path)?,
            position: 0,
            partial_line: Vec::new(),
            tail: VecDeque::new(),
        })
    }

    pub fn writer(&self) -> io::Result<File> {
        self.writer.try_clone()
    }

    /// Passes each new line to `on_line`. If `is_complete` is set, a last line without a terminator
    /// counts too.
    pub fn read_lines(&mut self, is_complete: bool, on_line: &mut dyn FnMut(&str)) {
        let mut buffer = [0; 4_096];
        // The limit keeps an instance that writes without a pause from starving the cluster.
        let limit = self.position + FILE_MAX;
        while let Ok(count @ 1..) = self.reader.read(&mut buffer) {
            self.position += count as u64;
            for part in
                buffer.get(..count).unwrap_or_default().split_inclusive(|byte| *byte == b'\n')
            {
                let room = LINE_MAX.saturating_sub(self.partial_line.len());
                self.partial_line.extend_from_slice(part.get(..room).unwrap_or(part));
                if part.ends_with(b"\n") {
                    self.end_line(on_line);
                }
            }
            if self.position >= limit {
                break;
            }
        }
        if is_complete && !self.partial_line.is_empty() {
            self.end_line(on_line);
        }
        if self.position >= FILE_MAX
            && self.writer.set_len(0).and_then(|()| self.reader.rewind()).is_ok()
        {
            self.position = 0;
        }
    }

    fn end_line(&mut self, on_line: &mut dyn FnMut(&str)) {
        let line = without_colors(&String::from_utf8_lossy(&self.partial_line));
        self.partial_line.clear();
        if line.is_empty() || line.starts_with(JVM_NOTICE) {
            return;
        }
        on_line(&line);
        if self.tail.len() == TAIL_LINES {
            self.tail.pop_front();
        }
        self.tail.push_back(line);
    }
}

/// Removes the escape sequences with which loggers color their output, and trailing white space.
fn without_colors(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';').strip_prefix('m')
        {
            Some(rest) => text.push_str(rest),
            None => text.extend(["\x1b[", part]),
        }
    }
    text.truncate(text.trim_end().len());
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_color_sequences_are_removed() {
        assert_eq!(
            super::without_colors("\x1b[1;32mINFO\x1b[0m ready\x1b[2J \n"),
            "INFO ready\x1b[2J"
        );
    }
}
