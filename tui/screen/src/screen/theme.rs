//! The color theme, and filters for terminals that support fewer colors or glyphs.
//!
//! Panes always draw with Unicode and RGB colors, and the filters convert the finished buffer. The
//! theme uses the colorblind-safe Okabe-Ito palette, lightened for a dark background.
//!
//! Invariant: states that differ in color also differ in glyph.

use ratatui_core::buffer::Buffer;
use ratatui_core::style::{Color, Modifier, Style};

/// The color of normal text.
pub const TEXT: Color = Color::Rgb(0xD5, 0xDC, 0xE4);
/// The color of secondary text.
pub const DIM: Color = Color::Rgb(0x8A, 0x96, 0xA3);
/// The color of future events and of the separator lines between panes.
pub const FAINT: Color = Color::Rgb(0x4B, 0x57, 0x64);
/// The background color of the title bar and the footer.
pub const BAR: Color = Color::Rgb(0x1C, 0x24, 0x2E);
/// The background color of the cursor's row and of highlighted changes.
pub const HIGHLIGHT: Color = Color::Rgb(0x26, 0x31, 0x3D);
/// The background color, which is also used for text on a filled cell.
pub const BACKGROUND: Color = Color::Rgb(0x10, 0x15, 0x1B);
/// The color of the leader and its high watermark.
pub const LEADER: Color = Color::Rgb(0xF0, 0xE4, 0x42);
/// The color of failures and data loss.
pub const FAULT: Color = Color::Rgb(0xE8, 0x70, 0x2A);
/// The color of clients.
pub const CLIENT: Color = Color::Rgb(0xCC, 0x79, 0xA7);
/// The color of successful outcomes.
pub const GOOD: Color = Color::Rgb(0x2B, 0xB7, 0x8E);
/// The colors that successive epochs cycle through.
pub const EPOCHS: [Color; 3] =
    [Color::Rgb(0x56, 0xB4, 0xE9), Color::Rgb(0xE6, 0x9F, 0x00), Color::Rgb(0x2B, 0xB7, 0x8E)];

/// The names of the colors, for front ends that have their own palette, such as the web page with a
/// light background.
pub const ROLES: [(&str, Color); 12] = [
    ("text", TEXT),
    ("dim", DIM),
    ("faint", FAINT),
    ("bar", BAR),
    ("here", HIGHLIGHT),
    ("ink", BACKGROUND),
    ("leader", LEADER),
    ("fault", FAULT),
    ("client", CLIENT),
    ("good", GOOD),
    ("epoch-0", EPOCHS[0]),
    ("epoch-1", EPOCHS[1]),
];

/// Returns the name of a color, or `None` if the color is not part of the theme.
#[must_use]
pub fn role(color: Color) -> Option<&'static str> {
    ROLES.iter().find(|(_, existing)| *existing == color).map(|(name, _)| *name)
}

/// Returns the style for normal text.
#[must_use]
pub fn text() -> Style {
    Style::new().fg(TEXT)
}

#[must_use]
pub fn dim() -> Style {
    Style::new().fg(DIM)
}

#[must_use]
pub fn faint() -> Style {
    Style::new().fg(FAINT)
}

#[must_use]
pub fn strong() -> Style {
    text().add_modifier(Modifier::BOLD)
}

#[must_use]
pub fn leader() -> Style {
    Style::new().fg(LEADER).add_modifier(Modifier::BOLD)
}

/// Returns the style for the cells of the followed record.
#[must_use]
pub fn followed() -> Style {
    Style::new().fg(BACKGROUND).bg(LEADER).add_modifier(Modifier::BOLD)
}

#[must_use]
pub fn fault() -> Style {
    Style::new().fg(FAULT)
}

/// Returns the style for clients.
#[must_use]
pub fn client() -> Style {
    Style::new().fg(CLIENT)
}

#[must_use]
pub fn epoch(epoch: u32) -> Color {
    let index = usize::try_from(epoch).unwrap_or(0) % EPOCHS.len();
    EPOCHS.get(index).copied().unwrap_or(TEXT)
}

/// The colors that a terminal supports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Colors {
    /// 24-bit color.
    #[default]
    True,
    /// 24-bit color with high contrast, using white text on black and no dim colors.
    Contrast,
    /// The xterm 256-color palette.
    Ansi256,
    /// The 16 basic ANSI colors.
    Ansi16,
    /// No color. Only bold, dim, reverse and underline are used.
    Mono,
    /// 24-bit color on a light background.
    Light,
}

/// The color and glyph filters for a terminal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Appearance {
    pub colours: Colors,
    /// Whether to use only ASCII glyphs.
    pub ascii: bool,
}

/// The environment variables that describe a terminal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TerminalEnvironment<'a> {
    /// The value of `NO_COLOR`.
    pub no_color: Option<&'a str>,
    /// The value of `COLORTERM`.
    pub colorterm: Option<&'a str>,
    /// The value of `TERM`.
    pub term: Option<&'a str>,
    /// The value of `LC_ALL`, `LC_CTYPE` or `LANG`, whichever is set first.
    pub locale: Option<&'a str>,
}

impl Appearance {
    /// Chooses the filters for a terminal.
    #[must_use]
    pub fn from_environment(environment: TerminalEnvironment<'_>) -> Self {
        let is_set = |value: Option<&str>| value.is_some_and(|value| !value.is_empty());
        // Any non-empty value of `NO_COLOR` disables color (see no-color.org).
        let colors = if is_set(environment.no_color) {
            Colors::Mono
        } else if matches!(environment.colorterm, Some("truecolor" | "24bit")) {
            Colors::True
        } else if environment
            .term
            .is_some_and(|term| term.contains("256") || term.starts_with("xterm"))
        {
            Colors::Ansi256
        } else {
            Colors::Ansi16
        };
        let utf8 = environment.locale.is_none_or(|locale| {
            let locale = locale.to_ascii_lowercase();
            locale.contains("utf-8") || locale.contains("utf8")
        });
        Self { colours: colors, ascii: !utf8 }
    }

    /// Applies the filters to a buffer.
    pub fn apply(self, buffer: &mut Buffer) {
        for cell in &mut buffer.content {
            if self.ascii && !cell.symbol().is_ascii() {
                let plain = cell.symbol().chars().next().map_or(' ', ascii_glyph);
                cell.set_char(plain);
            }
            match self.colours {
                Colors::True => {}
                Colors::Light => (cell.fg, cell.bg) = (light(cell.fg), light(cell.bg)),
                Colors::Contrast => {
                    (cell.fg, cell.bg) = (contrasting(cell.fg), contrasting_background(cell.bg));
                }
                Colors::Ansi256 => (cell.fg, cell.bg) = (ansi256(cell.fg), ansi256(cell.bg)),
                Colors::Ansi16 => (cell.fg, cell.bg) = (ansi16(cell.fg), ansi16(cell.bg)),
                Colors::Mono => {
                    // Committed records are distinguished by their background, which must remain
                    // visible without color.
                    if EPOCHS.contains(&cell.bg) || cell.bg == CLIENT {
                        cell.modifier |= Modifier::REVERSED;
                    }
                    if cell.bg == LEADER {
                        cell.modifier |= Modifier::REVERSED | Modifier::UNDERLINED;
                    }
                    if cell.bg == HIGHLIGHT {
                        cell.modifier |= Modifier::UNDERLINED;
                    }
                    if cell.fg == DIM || cell.fg == FAINT {
                        cell.modifier |= Modifier::DIM;
                    }
                    (cell.fg, cell.bg) = (Color::Reset, Color::Reset);
                }
            }
        }
    }
}

/// Returns a text color with a contrast ratio of at least 7:1 on black, as WCAG 2.2 requires for
/// level AAA. Text on filled cells stays black.
fn contrasting(color: Color) -> Color {
    match color {
        TEXT => Color::Rgb(0xFF, 0xFF, 0xFF),
        DIM => Color::Rgb(0xD0, 0xD8, 0xE0),
        FAINT => Color::Rgb(0xA0, 0xAA, 0xB4),
        FAULT => Color::Rgb(0xFF, 0x9A, 0x5C),
        GOOD => Color::Rgb(0x4C, 0xE0, 0xB0),
        CLIENT => Color::Rgb(0xF0, 0xA8, 0xD0),
        BACKGROUND => Color::Rgb(0, 0, 0),
        other => other,
    }
}

/// Returns the counterpart of a color for a light background.
fn light(color: Color) -> Color {
    Color::from_u32(match role(color) {
        Some("text") => 0x1B_2330,
        Some("dim") => 0x58_6376,
        Some("faint") => 0x9A_A6B6,
        Some("bar") => 0xE8_ECF2,
        Some("here") => 0xDA_E2EE,
        Some("ink") => 0xFF_FFFF,
        Some("leader") => 0x7A_5200,
        Some("fault") => 0xB3_300C,
        Some("client") => 0x8F_2A64,
        Some("good") => 0x00_684A,
        Some("epoch-0") => 0x00_68A3,
        Some("epoch-1") => 0xA8_5F00,
        _ => return color,
    })
}

fn contrasting_background(color: Color) -> Color {
    match color {
        BACKGROUND | BAR => Color::Rgb(0, 0, 0),
        HIGHLIGHT => Color::Rgb(0x20, 0x20, 0x40),
        other => other,
    }
}

/// Replaces the arrows, symbols and lines in a string with ASCII characters. Non-ASCII letters are
/// kept unless `ascii` is set.
#[must_use]
pub fn plain_symbols(text: &str, ascii: bool) -> String {
    let mut plain_text = String::with_capacity(text.len());
    for glyph in text.chars() {
        match glyph {
            '→' => plain_text.push_str("->"),
            '…' => plain_text.push_str("..."),
            '⇒' | '⇐' => {}
            _ if glyph.is_ascii() || (glyph.is_alphanumeric() && !ascii) => plain_text.push(glyph),
            _ => plain_text.push(ascii_glyph(glyph)),
        }
    }
    plain_text
}

/// Returns the ASCII replacement for a glyph that the panes draw.
fn ascii_glyph(glyph: char) -> char {
    match glyph {
        '─' | '━' | '–' | '╌' | '═' => '-',
        '│' | '┤' | '├' | '┼' => '|',
        '╎' => ':',
        '║' | '╣' => '!',
        '┃' | '▏' => ':',
        '╭' | '╮' | '┌' | '┐' | '┬' => '.',
        '╰' | '╯' | '└' | '┘' => '\'',
        '·' | '⋯' | '┊' => '.',
        // A period at the end of truncated text would look like the end of a sentence.
        '…' => '~',
        '▪' | '■' => '#',
        '┏' | '┓' | '┗' | '┛' => '#',
        '□' | '◇' => 'o',
        '∅' => '0',
        '▒' => '=',
        '░' => ':',
        '△' => '^',
        '┴' => '\'',
        '▁' | '▂' => '_',
        '▃' | '▄' | '▅' => '-',
        '▆' | '▇' => '=',
        '†' => 't',
        '¦' => ':',
        '▫' => 'o',
        '★' => '*',
        '☆' => '#',
        '✖' | '╳' => 'X',
        '✗' | '×' => 'x',
        '≠' => '%',
        '↺' => 'R',
        '◷' | '◉' => '@',
        '⇤' => '[',
        '◂' | '‹' | '←' | '⇐' | '«' | '≤' | '◀' => '<',
        '▶' | '▸' | '›' | '→' | '⇒' | '»' => '>',
        '✓' => 'v',
        '█' => '#',
        '▴' | '▲' | '↑' | '⇧' => '^',
        '↓' | '▽' | '▼' => 'V',
        '●' => 'O',
        '○' => 'o',
        '▵' => '~',
        '◆' => '+',
        '⏸' | '‖' => '=',
        '−' => '-',
        '“' | '”' => '"',
        _ => '?',
    }
}

fn ansi256(color: Color) -> Color {
    let Color::Rgb(red, green, blue) = color else { return color };
    let level = |value: u8| match value {
        0..=47 => 0_u8,
        48..=114 => 1,
        _ => (value - 35) / 40,
    };
    let spread = red.max(green).max(blue) - red.min(green).min(blue);
    if spread < 24 {
        // The 24-step gray ramp is finer than the color cube.
        let mean = (u16::from(red) + u16::from(green) + u16::from(blue)) / 3;
        let step = u8::try_from(mean.saturating_sub(3) / 10).unwrap_or(23).min(23);
        return Color::Indexed(232 + step);
    }
    Color::Indexed(16 + 36 * level(red) + 6 * level(green) + level(blue))
}

fn ansi16(color: Color) -> Color {
    match color {
        TEXT => Color::Gray,
        DIM | FAINT => Color::DarkGray,
        BAR | HIGHLIGHT | BACKGROUND => Color::Black,
        LEADER => Color::LightYellow,
        FAULT => Color::LightRed,
        CLIENT => Color::LightMagenta,
        Color::Rgb(0x56, 0xB4, 0xE9) => Color::LightCyan,
        Color::Rgb(0xE6, 0x9F, 0x00) => Color::Yellow,
        GOOD => Color::LightGreen,
        Color::Rgb(..) => Color::Reset,
        other => other,
    }
}

/// Returns the WCAG contrast ratio of two colors.
#[doc(hidden)]
#[must_use]
#[allow(
    clippy::float_arithmetic,
    reason = "luminance is a real number, and only tests use this function"
)]
pub fn contrast(a: Color, b: Color) -> f64 {
    let luminance = |color: Color| {
        let Color::Rgb(red, green, blue) = color else { return 0.0 };
        let part = |value: u8| {
            let value = f64::from(value) / 255.0;
            if value <= 0.03928 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
        };
        0.2126 * part(red) + 0.7152 * part(green) + 0.0722 * part(blue)
    };
    let (a, b) = (luminance(a), luminance(b));
    (a.max(b) + 0.05) / (a.min(b) + 0.05)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_color_has_enough_contrast() {
        for background in [BACKGROUND, BAR, HIGHLIGHT] {
            for role in [TEXT, LEADER, FAULT, CLIENT, GOOD] {
                assert!(
                    contrast(role, background) >= 4.2,
                    "{role:?} on {background:?}: {}",
                    contrast(role, background)
                );
            }
            assert!(contrast(DIM, background) >= 4.0, "{background:?}");
        }
        for role in [TEXT, DIM, FAINT, LEADER, FAULT, CLIENT, GOOD] {
            for background in [BACKGROUND, BAR, HIGHLIGHT] {
                let (text, background) = (contrasting(role), contrasting_background(background));
                assert!(
                    contrast(text, background) >= if role == FAINT { 4.5 } else { 7.0 },
                    "{role:?}: {}",
                    contrast(text, background)
                );
            }
        }
        for epoch in EPOCHS {
            assert!(contrast(BACKGROUND, epoch) >= 4.5, "{epoch:?}");
        }
    }

    #[test]
    fn environment_variables_select_color_mode_and_ascii() {
        let full = TerminalEnvironment {
            colorterm: Some("truecolor"),
            locale: Some("de_DE.UTF-8"),
            ..TerminalEnvironment::default()
        };
        assert_eq!(
            Appearance::from_environment(full),
            Appearance { colours: Colors::True, ascii: false }
        );
        assert_eq!(
            Appearance::from_environment(TerminalEnvironment { no_color: Some("1"), ..full })
                .colours,
            Colors::Mono
        );
        assert_eq!(
            Appearance::from_environment(TerminalEnvironment { no_color: Some(""), ..full })
                .colours,
            Colors::True
        );
        assert!(
            Appearance::from_environment(TerminalEnvironment { locale: Some("C"), ..full }).ascii
        );
    }
}
