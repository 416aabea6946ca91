//! `tribunal open`: serves the page for browsers on this computer, and opens it.
//!
//! Only this computer can reach it, and only its own page may ask for runs: each request has to name this address as its host, which a
//! foreign name that leads here does not, and each one for a run has to come from this page.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clap::Args;
use tiny_http::{Header, Method, Request, Response, Server};
use tribunal::scenario::embedded;
use tribunal_tui::page::Page;
use tribunal_tui::page::link::FrameLink;
use tribunal_tui::page::picture::{self as moving, PICTURE, PictureRequest};
use tribunal_tui::screen::ViewKind;
use tribunal_tui::site;

use super::problem::Problem;
use super::source::{self, Changes, ScenarioOptions};
use super::stopwatch::Stopwatch;
use super::watch::FrameOptions;
use super::{ExitVerdict, output};

/// A page asks at least once a minute.
const IDLE_MINUTES: u64 = 5;
/// Where the book is served.
const BOOK: &str = "book/";
/// Somebody who reads a chapter for a long time still wants to run its stories.
const STAY: &str = "setInterval(() => fetch('/book/stay.js'), 60000);\n";
const REQUEST_MAX: u64 = 2 << 20;
/// The most tabs that keep their run. An older one has to open its run again.
const TABS_MAX: usize = 20;
/// As many requests are answered at a time.
const WORKERS: usize = 4;

/// Show a run in the browser, from this program.
#[derive(Args, Debug)]
pub(crate) struct Open {
    /// A file, or the name of an embedded scenario such as 06-lost-ack; `picture/06-lost-ack` for its moving picture. Default: the start page.
    scenario: Option<String>,
    /// The seed, as 0x2a17 or 10775; default: that of the scenario.
    #[arg(long, value_parser = source::seed)]
    seed: Option<u64>,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten)]
    frame: FrameOptions,
    /// Only print the address.
    #[arg(long)]
    no_browser: bool,
    /// The address of the page on a server, for "Copy link": that of this computer works for nobody else.
    #[arg(long, value_name = "URL", env = "TRIBUNAL_PAGE", value_parser = public_address)]
    public: Option<String>,
    /// Print the HTML of the page instead of serving it, for `web/build`.
    #[arg(long, hide = true)]
    print_page: bool,
}

impl Open {
    pub(crate) fn execute(self) -> Result<ExitVerdict, Problem> {
        if self.print_page {
            return output::print(&html(self.public.as_deref()));
        }
        let (page, link) = self.page()?;
        show(&page, &link, self.no_browser, self.public.as_deref())
    }

    /// The page as each tab finds it, and the fragment of its address. Errors: those of the scenario and its changes.
    fn page(&self) -> Result<(Page, String), Problem> {
        let Some(name) = &self.scenario else { return Ok((Page::default(), String::new())) };
        if name.split(['/', '?']).next() == Some(PICTURE) && !Path::new(name).exists() {
            if let Some(story) = name.strip_prefix("picture/").and_then(|rest| rest.split('?').next()) {
                source::find_with_seed(story)?;
            }
            moving::answer(&PictureRequest { address: name.clone(), is_narrow: false })
                .map_err(|error| Problem::new(error.message))?;
            return Ok((Page::default(), format!("#{name}")));
        }
        let (scenario, seed) = source::find_with_seed(name)?;
        self.changes.apply(scenario.clone())?;
        let mut changes = self.changes.clone();
        changes.settings = scenario.settings.iter().chain(&self.changes.settings).cloned().collect();
        let page = if embedded(name).is_some() && !Path::new(name).exists() {
            Page::default()
        } else {
            Page::with_file(name, &scenario.text)
        };
        let options = ScenarioOptions { scenario: name.clone(), seed: self.seed.or(seed), changes };
        let mut link = FrameLink::of_command(&options.watch_command());
        let view = ViewKind::from(self.frame.view);
        let frame = [
            ("at", self.frame.at.clone()),
            ("view", Some(view.option().to_owned()).filter(|_| view != ViewKind::default())),
            ("partition", self.frame.partition.clone()),
            ("follow", self.frame.follow.clone()),
        ];
        for (option, value) in frame {
            link.options.extend(value.map(|value| (option.to_owned(), value)));
        }
        Ok((page, format!("#{link}")))
    }
}

/// Opens a page of the book, whose commands lead to the runs.
pub(super) fn book(page: &str) -> Result<ExitVerdict, Problem> {
    show(&Page::default(), &format!("{BOOK}{page}"), false, None)
}

/// Reads the address of a page. It becomes a part of the page, and each link begins with it.
fn public_address(text: &str) -> Result<String, String> {
    let is_address = ["http://", "https://"].iter().any(|scheme| text.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty()));
    let is_plain = |sign: char| sign.is_ascii_graphic() && !"\"'<>#".contains(sign);
    if is_address && text.chars().all(is_plain) {
        return Ok(text.to_owned());
    }
    Err(format!("`{text}` is not the address of a page: write https://example.org/tribunal/"))
}

/// Serves the page, and opens it at `path`.
fn show(page: &Page, path: &str, no_browser: bool, public: Option<&str>) -> Result<ExitVerdict, Problem> {
    let server = Server::http("127.0.0.1:0").map_err(|error| Problem::new(format!("no page can be served: {error}")))?;
    let host = server.server_addr().to_string();
    let address = format!("http://{host}/{path}");
    output::line(&address)?;
    output::line(&format!("This page ends with Ctrl-C, or when no browser has asked for it for {IDLE_MINUTES} minutes."))?;
    if !no_browser && let Err(error) = open::that_detached(&address) {
        output::line(&format!("No browser could be started ({error}): open the address yourself."))?;
    }
    serve(&server, &Site { host: &host, html: html(public) }, page)?;
    output::print("No browser has asked for the page: it has ended.")
}

/// The number of its last request, and its page.
type Tab = (u64, Arc<Mutex<Page>>);

/// The runs of all tabs. Each has a lock of its own: a long run in one browser does not hold up the others.
struct Tabs<'p> {
    /// What a new tab begins with.
    page: &'p Page,
    /// By the names that the tabs have given themselves, with the number of their last request.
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

/// A page that panicked is dropped with its tab, so what a broken lock holds is not used again.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Answers requests until there are none for some time.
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
        // The others may have had requests meanwhile.
        let idle = Duration::from_micros(lock(&tabs.idle).elapsed().0);
        let Some(left) = most.checked_sub(idle).filter(|left| !left.is_zero()) else { return Ok(()) };
        let Some(mut request) = server.recv_timeout(left)? else { continue };
        *lock(&tabs.idle) = Stopwatch::start();
        let answer = answer(&mut request, site, |tab, text| tabs.answer(tab, text));
        // The browser may have gone.
        let _ = send(request, answer);
    }
}

/// Sends an answer in one piece. Of several the system would hold back the last until the browser has confirmed the others, for 40 ms.
fn send(request: Request, answer: Answer) -> io::Result<()> {
    let mut bytes = Vec::new();
    let is_head = *request.method() == Method::Head;
    answer.raw_print(&mut bytes, request.http_version().clone(), request.headers(), is_head, None)?;
    let mut out = request.into_writer();
    out.write_all(&bytes)?;
    out.flush()
}

type Answer = Response<io::Cursor<Vec<u8>>>;

struct Site<'a> {
    /// The address of the page on this computer.
    host: &'a str,
    html: String,
}

/// `public`: the address of the page on a server, for everybody.
fn html(public: Option<&str>) -> String {
    let own = "name=\"public-address\" content=\"";
    moving::with_first_picture(&include_str!("../../page/index.html").replace(own, &format!("{own}{}", public.unwrap_or_default())))
}

fn answer(request: &mut Request, site: &Site<'_>, ask: impl FnOnce(&str, &str) -> Option<String>) -> Answer {
    let host = site.host;
    let header = |name: &'static str| {
        request.headers().iter().find(|header| header.field.equiv(name)).map_or("", |header| header.value.as_str())
    };
    if header("Host") != host {
        return plain(403, "This page answers only at the address that `tribunal open` has printed.");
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
                None => plain(404, "The book has no such page."),
            }
        }
        (Method::Get, "/", _) => file("text/html", &site.html),
        (Method::Get, "/course.js", _) => file("text/javascript", include_str!("../../page/course.js")),
        (Method::Get, "/picture.js", _) => file("text/javascript", include_str!("../../page/picture.js")),
        (Method::Get, "/page.js", _) => file("text/javascript", include_str!("../../page/page.js")),
        (Method::Get, "/page.css", _) => file("text/css", include_str!("../../page/page.css")),
        (Method::Post, _, Some(_)) if !is_own => plain(403, "Only the page itself may ask for a run."),
        (Method::Post, _, Some(tab)) => {
            let mut text = Vec::new();
            let read = request.as_reader().take(REQUEST_MAX + 1).read_to_end(&mut text);
            if read.is_err() || u64::try_from(text.len()).unwrap_or(u64::MAX) > REQUEST_MAX {
                return plain(413, "This is more than 2 MiB: use `tribunal watch FILE`.");
            }
            match ask(tab, &String::from_utf8_lossy(&text)) {
                Some(reply) => file("application/json", &reply),
                None => plain(500, "The program has a fault of its own, and has closed this run. Its terminal has the details."),
            }
        }
        _ => plain(404, "There is no such page."),
    }
}

fn plain(status: u16, text: &str) -> Answer {
    file("text/plain", text).with_status_code(status)
}

fn file(kind: &str, text: &str) -> Answer {
    guarded(kind, "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'", text)
}

/// A moving picture has its style sheet within.
fn picture(text: &str) -> Answer {
    guarded("image/svg+xml", "default-src 'none'; style-src 'unsafe-inline'", text)
}

/// `policy`: nothing from elsewhere, and no page around this one.
fn guarded(kind: &str, policy: &str, text: &str) -> Answer {
    let headers = [
        ("Content-Type", format!("{kind}; charset=utf-8")),
        ("Content-Security-Policy", policy.to_owned()),
        ("Cache-Control", "no-store".to_owned()),
    ];
    let headers = headers.into_iter().map(|(name, value)| Header::from_bytes(name, value).expect("it is plain ASCII"));
    headers.fold(Response::from_data(text), Response::with_header)
}
