//! Formats integers on hot paths, where `write!` costs several times as much.

/// Appends `number` in decimal, padded with leading zeros to at least `width` digits.
#[inline]
pub fn push_decimal(text: &mut Vec<u8>, mut number: u64, width: usize) {
    let digits = number.checked_ilog10().unwrap_or(0) as usize + 1;
    text.resize(text.len() + digits.max(width), b'0');
    for digit in text.iter_mut().rev().take(digits) {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}
