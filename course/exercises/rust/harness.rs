//! The test harness, which runs a student's function in a separate process. The harness reads commands from standard input and
//! prints the results.
//!
//! ```text
//! compare 7          prints: same 586   or: wrong INPUT, ACTUAL, EXPECTED   or: kafka
//! ask 9 1 2 7        prints: answer 7
//! ```
//!
//! Each output line has three tab-separated fields: a status word, the result, and any text that the student's function printed. If
//! the function panics, times out or exceeds the memory limit, the harness reports the failure with the input that caused it and
//! exits.

use std::alloc::{GlobalAlloc, Layout, System};
use std::io::{BufRead as _, Write as _};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

mod task;

/// The memory limit, which is far more than a correct answer needs.
const BYTES_MAX: usize = 256 << 20;
/// The time limit for one call. A correct answer takes microseconds.
const TIME_MAX: Duration = Duration::from_secs(2);
/// A call's timeout is reset whenever memory use grows by this many bytes. A function that keeps allocating therefore always hits
/// the memory limit. Otherwise, the machine's speed would decide whether it hits the memory limit or the time limit.
const GROWTH: usize = 1 << 20;

struct Counting;

static ALLOCATED: AtomicUsize = AtomicUsize::new(0);
/// Whether the student's function is running. The memory limit applies only while the function runs, because the harness needs to
/// allocate memory to report a failure.
static IS_ASKED: AtomicBool = AtomicBool::new(false);

// SAFETY: every call is forwarded to the system allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let before = ALLOCATED.fetch_add(layout.size(), SeqCst);
        if before.saturating_add(layout.size()) > BYTES_MAX && IS_ASKED.swap(false, SeqCst) {
            fail("memory", "");
        }
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        ALLOCATED.fetch_sub(layout.size(), SeqCst);
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);
/// The start time of the current call, in milliseconds since the process started, or 0 if no call is in progress.
static ASKED_AT: AtomicU64 = AtomicU64::new(0);
static QUESTION: Mutex<Option<task::Question>> = Mutex::new(None);

fn now() -> u64 {
    u64::try_from(BEGAN.elapsed().as_millis()).unwrap_or(u64::MAX) + 1
}

fn reply(word: &str, text: &str) {
    let one_line = |text: &str| text.replace('\\', "\\\\").replace('\n', "\\n").replace('\t', " ").replace('\r', " ");
    let line = format!("{word}\t{}\t{}\n", one_line(text), one_line(&kafka::printed()));
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(line.as_bytes()).and_then(|()| out.flush());
}

/// Reports that the student's function failed, and exits the process.
fn fail(word: &str, text: &str) -> ! {
    IS_ASKED.store(false, SeqCst);
    let question = QUESTION.lock().ok().and_then(|question| question.as_ref().map(ToString::to_string));
    reply(word, &format!("{text}\u{1f}{}", question.unwrap_or_default()));
    std::process::exit(0);
}

/// Calls the student's function.
fn ask(question: &task::Question) -> task::Reply {
    *QUESTION.lock().expect("no thread panics while it holds this lock") = Some(question.clone());
    kafka::begin();
    ASKED_AT.store(now(), SeqCst);
    IS_ASKED.store(true, SeqCst);
    let reply = task::yours(question);
    IS_ASKED.store(false, SeqCst);
    ASKED_AT.store(0, SeqCst);
    reply
}

/// Compares the student's function with the built-in function on small inputs, starting with the smallest.
fn compare(seed: u64) {
    let questions = task::situations(seed);
    for question in &questions {
        let yours = ask(question);
        if kafka::has_asked_kafka() {
            return reply("kafka", "");
        }
        let printed = kafka::printed();
        let own = task::kafkas(question);
        if yours != own {
            kafka::begin();
            let _ = std::fmt::Write::write_str(&mut kafka::Printer, &printed);
            return reply("wrong", &format!("{question}\u{1f}{}\u{1f}{}", task::shown(&yours), task::shown(&own)));
        }
    }
    reply("same", &questions.len().to_string());
}

fn main() {
    std::panic::set_hook(Box::new(|panic| {
        let payload = panic.payload();
        let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned()).or_else(|| payload.downcast_ref::<String>().cloned());
        let place = panic.location().map_or(String::new(), |place| format!("{}:{}", place.file(), place.line()));
        fail("panic", &format!("{place}\u{1f}{}", text.unwrap_or_default()));
    }));
    std::thread::spawn(|| {
        let mut allocated = 0;
        loop {
            std::thread::sleep(Duration::from_millis(50));
            let now_allocated = ALLOCATED.load(SeqCst);
            if now_allocated > allocated + GROWTH && ASKED_AT.load(SeqCst) > 0 {
                allocated = now_allocated;
                ASKED_AT.store(now(), SeqCst);
            }
            let asked_at = ASKED_AT.load(SeqCst);
            if asked_at > 0 && now().saturating_sub(asked_at) > u64::try_from(TIME_MAX.as_millis()).unwrap_or(u64::MAX) {
                fail("slow", "");
            }
        }
    });
    for line in std::io::stdin().lock().lines() {
        let Ok(line) = line else { return };
        let mut words = line.split(' ').map(str::to_owned);
        match words.next().as_deref() {
            Some("compare") => compare(words.next().and_then(|seed| seed.parse().ok()).unwrap_or(1)),
            Some("ask") => {
                let reply_to = ask(&task::read(&mut Words(words.collect::<Vec<_>>().into_iter())));
                reply("answer", &task::written(&reply_to));
            }
            _ => return,
        }
    }
}

/// The tokens that encode one test input for the student's function. A token is a number, a hex-encoded string with the prefix `x`,
/// or `-` for `None`.
struct Words(std::vec::IntoIter<String>);

impl Words {
    fn number(&mut self) -> u64 {
        self.maybe_number().expect("the next token should be a number")
    }

    fn maybe_number(&mut self) -> Option<u64> {
        self.0.next().and_then(|word| word.parse().ok())
    }

    fn maybe_text(&mut self) -> Option<Vec<u8>> {
        let word = self.0.next()?;
        let digits = word.strip_prefix('x')?.as_bytes();
        let byte = |pair: &[u8]| std::str::from_utf8(pair).ok().and_then(|pair| u8::from_str_radix(pair, 16).ok());
        digits.chunks(2).map(byte).collect()
    }

    fn text(&mut self) -> String {
        String::from_utf8(self.maybe_text().expect("the next token should be a string")).expect("names should be valid UTF-8")
    }

    /// Reads a length-prefixed list.
    fn list<T>(&mut self, item: impl Fn(&mut Self) -> T) -> Vec<T> {
        (0..self.number()).map(|_| item(self)).collect()
    }
}
