//! The output for browsers.
//!
//! * [`page`] provides the terminal UI and the exercises in a browser, and `server` serves that page locally.
//! * [`scene`] animates a run as an SVG image, and `export` selects the animation that a command line asks for.
//! * [`site`] renders the book as web pages, and `plain` renders it as text.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable API.

#[cfg(not(target_family = "wasm"))]
pub mod export;
mod former_names;
#[cfg(not(target_family = "wasm"))]
mod http;
pub mod page;
#[cfg(not(target_family = "wasm"))]
pub mod plain;
pub mod scene;
#[cfg(not(target_family = "wasm"))]
pub mod server;
pub mod site;

/// The HTML of the web page.
pub const INDEX: &str = include_str!("../page/index.html");

/// The path, the media type and the contents of each file that the web page loads.
pub const ASSETS: [(&str, &str, &str); 6] = [
    ("/course.js", "text/javascript", include_str!("../page/course.js")),
    ("/picture.js", "text/javascript", include_str!("../page/picture.js")),
    ("/play.js", "text/javascript", include_str!("../page/play.js")),
    ("/play.css", "text/css", include_str!("../page/play.css")),
    ("/page.js", "text/javascript", include_str!("../page/page.js")),
    ("/page.css", "text/css", include_str!("../page/page.css")),
];
