//! The local web server of `tribunal open`.
//!
//! The server is reachable only from this computer, and only its own page may request runs or
//! change the student's files. The
//! `Host` header of every request must match the server's address. This check rejects other domain
//! names that resolve to the same address. The `Origin` header of a request for a run must also
//! match the page's origin.

use std::net::TcpListener;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;
use tribunal_course::shared_work::synchronize;

use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_core::sorted::SortedMap;

use crate::http::{self, Request, Response};
use crate::page::Page;
use crate::page::animation::with_first_animation;
use crate::site;

/// The number of minutes without a request after which the server exits. An open page sends a
/// request at least once a minute.
const IDLE_MINUTES: u64 = 5;
/// The path under which the book is served.
const BOOK: &str = "book/";
/// The name under which a page stores the student's work, in place of the ID of a tab.
const WORK: &str = "work";
/// A script that keeps the server alive, so that a user who reads a chapter for a long time can
/// still run its scenarios.
const KEEP_ALIVE_SCRIPT: &str = "setInterval(() => fetch('/book/stay.js'), 60000);\n";
/// The maximum number of tabs whose runs are kept in memory. An evicted tab has to reopen its run.
const TABS_MAX: usize = 20;

/// Opens a page of the book in the browser. Commands shown on the page are links that open the
/// corresponding run.
pub fn book(page: &str) -> Result<ExitVerdict, Problem> {
    book_at(page, 0, false)
}

/// Like [`book`], with a port, and optionally without a browser.
#[doc(hidden)]
pub fn book_at(page: &str, port: u16, no_browser: bool) -> Result<ExitVerdict, Problem> {
    show(&Page::default(), &format!("{BOOK}{page}"), port, no_browser, None)
}

/// Validates the public URL of the page. The URL is embedded in the HTML and is the prefix of every
/// copied link.
pub fn public_address(text: &str) -> Result<String, String> {
    let is_address = ["http://", "https://"]
        .iter()
        .any(|scheme| text.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty()));
    let is_plain = |ch: char| ch.is_ascii_graphic() && !"\"'<>#".contains(ch);
    if is_address && text.chars().all(is_plain) {
        return Ok(text.to_owned());
    }
    Err(format!("invalid URL `{text}`: expected a URL such as https://example.org/tribunal/"))
}

/// Starts the server and opens `path` in the browser.
pub fn show(
    page: &Page,
    path: &str,
    port: u16,
    no_browser: bool,
    public: Option<&str>,
) -> Result<ExitVerdict, Problem> {
    let listener = TcpListener::bind(("127.0.0.1", port)).map_err(|error| {
        Problem::with_help(
            format!("cannot start the web server on port {port}: {error}"),
            "choose a different port with --port",
        )
    })?;
    // A browser omits HTTP's default port from the `Host` and `Origin` headers.
    let host = if port == 80 { "127.0.0.1".to_owned() } else { listener.local_addr()?.to_string() };
    let address = format!("http://{host}/{path}");
    output::line(&address)?;
    output::line(&format!(
        "The server stops when you press Ctrl-C, or after {IDLE_MINUTES} minutes without a \
         request."
    ))?;
    output::line(
        "Your work is saved in the current directory, where `tribunal learn` finds it too.",
    )?;
    if !no_browser && open::that_detached(&address).is_err() {
        output::line("Could not start a browser. Open the URL above manually.")?;
    }
    serve(listener, Site { host, html: html(public) }, page)?;
    output::print("The server stopped because it was idle.")
}

/// The sequence number of a tab's latest request, and the tab's state.
type Tab = (u64, Arc<Mutex<Page>>);

/// The runs of all tabs. Each tab has a separate lock, so a long run in one tab does not block the
/// others.
struct Tabs {
    /// The initial state of a new tab.
    page: Page,
    /// The open tabs, keyed by the ID that each tab chose.
    open: Mutex<SortedMap<String, Tab>>,
    requests: AtomicU64,
    /// Held while a request changes the student's files.
    files: Mutex<()>,
}

impl Tabs {
    /// Stores a change of the student's work, and returns all of that work or an error.
    fn synchronize(&self, text: &str) -> String {
        let _guard = lock(&self.files);
        let work = serde_json::from_str(text).map_err(std::io::Error::other).and_then(|change| {
            synchronize(std::path::Path::new(""), &change, &|name| self.page.exercises(name))
        });
        match work {
            Ok(work) => serde_json::json!({ "work": work }),
            Err(error) => serde_json::json!({ "error": { "message": error.to_string() } }),
        }
        .to_string()
    }

    fn handle(&self, tab: &str, text: &str) -> Option<String> {
        let number = self.requests.fetch_add(1, Ordering::SeqCst);
        let page = {
            let mut open = lock(&self.open);
            let (last, page) = open
                .entry(tab.to_owned())
                .or_insert_with(|| (0, Arc::new(Mutex::new(self.page.clone()))));
            *last = number;
            let page = Arc::clone(page);
            while open.len() > TABS_MAX
                && let Some(oldest) =
                    open.iter().min_by_key(|(_, (last, _))| *last).map(|(tab, _)| tab.clone())
            {
                open.remove(&oldest);
            }
            page
        };
        let reply = catch_unwind(AssertUnwindSafe(|| lock(&page).handle_json(text)));
        if reply.is_err() {
            lock(&self.open).remove(tab);
        }
        reply.ok()
    }
}

/// Locks `mutex`, ignoring poisoning. A browser tab is removed if its request handler panics, so
/// poisoned state is never reused.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Handles requests until the server has been idle for [`IDLE_MINUTES`].
fn serve(listener: TcpListener, site: Site, page: &Page) -> std::io::Result<()> {
    let tabs = Tabs {
        page: page.clone(),
        open: Mutex::new(SortedMap::new()),
        requests: AtomicU64::new(0),
        files: Mutex::new(()),
    };
    let (activity, requests) = mpsc::sync_channel(1);
    http::spawn(listener, move |request| {
        // If the channel is full, an earlier request is about to restart the idle time.
        let _ = activity.try_send(());
        handle(request, &site, |tab, text| match tab {
            WORK => Some(tabs.synchronize(text)),
            _ => tabs.handle(tab, text),
        })
    })?;
    while requests.recv_timeout(Duration::from_secs(IDLE_MINUTES * 60)).is_ok() {}
    Ok(())
}

struct Site {
    /// The local address of the server.
    host: String,
    html: String,
}

/// Returns the page's HTML. `public` is the URL at which the page is publicly hosted, if any.
pub fn html(public: Option<&str>) -> String {
    with_first_animation(&crate::html::page(public, false))
}

fn handle(
    request: &Request,
    site: &Site,
    handle_api: impl FnOnce(&str, &str) -> Option<String>,
) -> Response {
    let host = &site.host;
    if request.header("Host") != host {
        return plain(
            403,
            "This server accepts requests only at the URL that `tribunal open` printed.",
        );
    }
    let is_same_origin = request.header("Origin") == format!("http://{host}");
    match (request.method.as_str(), request.path.as_str(), request.path.strip_prefix("/ask/")) {
        ("GET", "/book/stay.js", _) => file("text/javascript", KEEP_ALIVE_SCRIPT),
        ("GET", path, _) if path.strip_prefix('/').is_some_and(|path| path.starts_with(BOOK)) => {
            let path = path.get(BOOK.len() + 1..).unwrap_or_default();
            let extras = site::SiteExtras { page: Some("../"), script: Some("/book/stay.js") };
            match site::file(path, extras) {
                Some(found) if path.ends_with(".js") => file("text/javascript", &found.text),
                Some(found) if path.ends_with(".css") => file("text/css", &found.text),
                Some(found) if path.ends_with(".svg") => svg_response(&found.text),
                Some(found) => file("text/html", &found.text),
                None => plain(404, "Page not found in the book."),
            }
        }
        ("GET", "/", _) => file("text/html", &site.html),
        ("GET", path, _)
            if let Some((kind, text)) = path.strip_prefix('/').and_then(crate::html::asset) =>
        {
            file(kind, text)
        }
        ("POST", _, Some(_)) if !is_same_origin => {
            plain(403, "Cross-origin requests for runs are not allowed.")
        }
        ("POST", _, Some(tab)) => {
            let Some(body) = &request.body else {
                return plain(
                    413,
                    "The request is larger than 48 MiB. Use `tribunal watch FILE` instead.",
                );
            };
            match handle_api(tab, &String::from_utf8_lossy(body)) {
                Some(reply) => file("application/json", &reply),
                None => plain(
                    500,
                    "Tribunal closed this run because of an internal error. See the terminal for \
                     details.",
                ),
            }
        }
        _ => plain(404, "Page not found."),
    }
}

fn plain(status: u16, text: &str) -> Response {
    Response { status, ..file("text/plain", text) }
}

fn file(kind: &str, text: &str) -> Response {
    response_with_csp(
        kind,
        "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'",
        text,
    )
}

/// Builds the response for an animation. The content security policy allows inline styles, because
/// an animation embeds its style sheet.
fn svg_response(text: &str) -> Response {
    response_with_csp("image/svg+xml", "default-src 'none'; style-src 'unsafe-inline'", text)
}

/// Builds a response with the content security policy `policy`, which blocks external resources and
/// embedding in other pages.
fn response_with_csp(kind: &str, policy: &str, text: &str) -> Response {
    let headers = vec![
        ("Content-Type", format!("{kind}; charset=utf-8")),
        ("Content-Security-Policy", policy.to_owned()),
        ("Cache-Control", "no-store".to_owned()),
    ];
    Response { status: 200, headers, body: text.to_owned() }
}
