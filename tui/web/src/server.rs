//! The local web server of `tribunal open`.
//!
//! The server is reachable only from this computer, and only its own page may request runs. The `Host` header of every request must
//! match the server's address. This check rejects other domain names that resolve to the same address. The `Origin` header of a
//! request for a run must also match the page's origin.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tiny_http::{Header, Method, Request, Response, Server};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::stopwatch::Stopwatch;

use crate::page::Page;
use crate::page::picture::with_first_picture;
use crate::site;

/// The number of minutes without a request after which the server exits. An open page sends a request at least once a minute.
const IDLE_MINUTES: u64 = 5;
/// The path under which the book is served.
const BOOK: &str = "book/";
/// A script that keeps the server alive, so that a user who reads a chapter for a long time can still run its scenarios.
const STAY: &str = "setInterval(() => fetch('/book/stay.js'), 60000);\n";
const REQUEST_MAX: u64 = 2 << 20;
/// The maximum number of tabs whose runs are kept in memory. An evicted tab has to reopen its run.
const TABS_MAX: usize = 20;
/// The number of requests that are handled concurrently.
const WORKERS: usize = 4;

/// Opens a page of the book in the browser. Commands shown on the page are links that open the corresponding run.
pub fn book(page: &str) -> Result<ExitVerdict, Problem> {
    show(&Page::default(), &format!("{BOOK}{page}"), 0, false, None)
}

/// Validates the public URL of the page. The URL is embedded in the HTML and is the prefix of every copied link.
pub fn public_address(text: &str) -> Result<String, String> {
    let is_address = ["http://", "https://"].iter().any(|scheme| text.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty()));
    let is_plain = |sign: char| sign.is_ascii_graphic() && !"\"'<>#".contains(sign);
    if is_address && text.chars().all(is_plain) {
        return Ok(text.to_owned());
    }
    Err(format!("invalid URL `{text}`: expected a URL such as https://example.org/tribunal/"))
}

/// Starts the server and opens `path` in the browser.
pub fn show(page: &Page, path: &str, port: u16, no_browser: bool, public: Option<&str>) -> Result<ExitVerdict, Problem> {
    let server = Server::http(("127.0.0.1", port)).map_err(|error| {
        Problem::with_help(format!("cannot start the web server on port {port}: {error}"), "choose a different port with --port")
    })?;
    // A browser omits HTTP's default port from the `Host` and `Origin` headers.
    let host = if port == 80 { "127.0.0.1".to_owned() } else { server.server_addr().to_string() };
    let address = format!("http://{host}/{path}");
    output::line(&address)?;
    output::line(&format!("The server stops when you press Ctrl-C, or after {IDLE_MINUTES} minutes without a request."))?;
    if !no_browser && let Err(error) = open::that_detached(&address) {
        output::line(&format!("Could not start a browser ({error}). Open the URL above manually."))?;
    }
    serve(&server, &Site { host: &host, html: html(public) }, page)?;
    output::print("The server stopped because it was idle.")
}

/// The sequence number of a tab's latest request, and the tab's state.
type Tab = (u64, Arc<Mutex<Page>>);

/// The runs of all tabs. Each tab has a separate lock, so a long run in one tab does not block the others.
struct Tabs<'p> {
    /// The initial state of a new tab.
    page: &'p Page,
    /// The open tabs, keyed by the ID that each tab chose.
    open: Mutex<BTreeMap<String, Tab>>,
    requests: AtomicU64,
    idle: Mutex<Stopwatch>,
}

impl Tabs<'_> {
    fn answer(&self, tab: &str, text: &str) -> Option<String> {
        let number = self.requests.fetch_add(1, Ordering::SeqCst);
        let page = {
            let mut open = lock(&self.open);
            let (last, page) = open.entry(tab.to_owned()).or_insert_with(|| (0, Arc::new(Mutex::new(self.page.clone()))));
            *last = number;
            let page = Arc::clone(page);
            while open.len() > TABS_MAX
                && let Some(oldest) = open.iter().min_by_key(|(_, (last, _))| *last).map(|(tab, _)| tab.clone())
            {
                open.remove(&oldest);
            }
            page
        };
        let reply = catch_unwind(AssertUnwindSafe(|| lock(&page).answer(text)));
        if reply.is_err() {
            lock(&self.open).remove(tab);
        }
        reply.ok()
    }
}

/// Locks `mutex`, ignoring poisoning. A browser tab is removed if its request handler panics, so poisoned state is never reused.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Handles requests until the server has been idle for [`IDLE_MINUTES`].
fn serve(server: &Server, site: &Site<'_>, page: &Page) -> io::Result<()> {
    let tabs = Tabs { page, open: Mutex::new(BTreeMap::new()), requests: AtomicU64::new(0), idle: Mutex::new(Stopwatch::start()) };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(|| work(server, site, &tabs))).collect();
        workers.into_iter().try_for_each(|worker| worker.join().unwrap_or(Ok(())))
    })
}

fn work(server: &Server, site: &Site<'_>, tabs: &Tabs<'_>) -> io::Result<()> {
    let most = Duration::from_secs(IDLE_MINUTES * 60);
    loop {
        // Recompute the idle time, because other workers may have handled requests in the meantime.
        let idle = Duration::from_micros(lock(&tabs.idle).elapsed().0);
        let Some(left) = most.checked_sub(idle).filter(|left| !left.is_zero()) else { return Ok(()) };
        let Some(mut request) = server.recv_timeout(left)? else { continue };
        *lock(&tabs.idle) = Stopwatch::start();
        let answer = answer(&mut request, site, |tab, text| tabs.answer(tab, text));
        // The browser may have disconnected.
        let _ = send(request, answer);
    }
}

/// Sends a response in a single write. With several writes, the operating system would delay the last write for 40 ms, until the
/// browser had acknowledged the earlier data.
fn send(request: Request, answer: HttpResponse) -> io::Result<()> {
    let mut bytes = Vec::new();
    let is_head = *request.method() == Method::Head;
    answer.raw_print(&mut bytes, request.http_version().clone(), request.headers(), is_head, None)?;
    let mut out = request.into_writer();
    out.write_all(&bytes)?;
    out.flush()
}

type HttpResponse = Response<io::Cursor<Vec<u8>>>;

struct Site<'a> {
    /// The local address of the server.
    host: &'a str,
    html: String,
}

/// Returns the page's HTML. `public` is the URL at which the page is publicly hosted, if any.
pub fn html(public: Option<&str>) -> String {
    let own = "name=\"public-address\" content=\"";
    with_first_picture(&crate::INDEX.replace(own, &format!("{own}{}", public.unwrap_or_default())))
}

fn answer(request: &mut Request, site: &Site<'_>, ask: impl FnOnce(&str, &str) -> Option<String>) -> HttpResponse {
    let host = site.host;
    let header = |name: &'static str| {
        request.headers().iter().find(|header| header.field.equiv(name)).map_or("", |header| header.value.as_str())
    };
    if header("Host") != host {
        return plain(403, "This server accepts requests only at the URL that `tribunal open` printed.");
    }
    let is_own = header("Origin") == format!("http://{host}");
    let url = request.url().to_owned();
    match (request.method(), url.as_str(), url.strip_prefix("/ask/")) {
        (Method::Get, "/book/stay.js", _) => file("text/javascript", STAY),
        (Method::Get, path, _) if path.strip_prefix('/').is_some_and(|path| path.starts_with(BOOK)) => {
            let path = path.get(BOOK.len() + 1..).unwrap_or_default();
            let beside = site::Beside { page: Some("../"), script: Some("/book/stay.js") };
            match site::file(path, beside) {
                Some(found) if path.ends_with(".js") => file("text/javascript", &found.text),
                Some(found) if path.ends_with(".css") => file("text/css", &found.text),
                Some(found) if path.ends_with(".svg") => picture(&found.text),
                Some(found) => file("text/html", &found.text),
                None => plain(404, "Page not found in the book."),
            }
        }
        (Method::Get, "/", _) => file("text/html", &site.html),
        (Method::Get, path, _) if let Some((_, kind, text)) = crate::ASSETS.iter().find(|(own, ..)| *own == path) => {
            file(kind, text)
        }
        (Method::Post, _, Some(_)) if !is_own => plain(403, "Cross-origin requests for runs are not allowed."),
        (Method::Post, _, Some(tab)) => {
            let mut text = Vec::new();
            let read = request.as_reader().take(REQUEST_MAX + 1).read_to_end(&mut text);
            if read.is_err() || u64::try_from(text.len()).unwrap_or(u64::MAX) > REQUEST_MAX {
                return plain(413, "The request is larger than 2 MiB. Use `tribunal watch FILE` instead.");
            }
            match ask(tab, &String::from_utf8_lossy(&text)) {
                Some(reply) => file("application/json", &reply),
                None => plain(500, "Tribunal closed this run because of an internal error. See the terminal for details."),
            }
        }
        _ => plain(404, "Page not found."),
    }
}

fn plain(status: u16, text: &str) -> HttpResponse {
    file("text/plain", text).with_status_code(status)
}

fn file(kind: &str, text: &str) -> HttpResponse {
    guarded(kind, "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'", text)
}

/// Builds the response for an animation. The content security policy allows inline styles, because an animation embeds its style
/// sheet.
fn picture(text: &str) -> HttpResponse {
    guarded("image/svg+xml", "default-src 'none'; style-src 'unsafe-inline'", text)
}

/// Builds a response with the content security policy `policy`, which blocks external resources and embedding in other pages.
fn guarded(kind: &str, policy: &str, text: &str) -> HttpResponse {
    let headers = [
        ("Content-Type", format!("{kind}; charset=utf-8")),
        ("Content-Security-Policy", policy.to_owned()),
        ("Cache-Control", "no-store".to_owned()),
    ];
    let headers = headers.into_iter().map(|(name, value)| Header::from_bytes(name, value).expect("the headers are ASCII"));
    headers.fold(Response::from_data(text), Response::with_header)
}
