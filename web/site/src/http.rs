//! The HTTP transport of the local web server.
//!
//! Each connection has a dedicated thread and carries one request. A browser opens several
//! connections at once and leaves some of them unused, so a connection must never wait for a thread
//! that another connection occupies.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

const HEAD_BYTES_MAX: u64 = 64 << 10;
const HEADERS_MAX: usize = 100;
/// The size of the largest file that the page opens, after its encoding in Base64.
const BODY_BYTES_MAX: u64 = 48 << 20;
/// The time after which a connection that makes no progress is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) path: String,
    headers: Vec<(String, String)>,
    /// The body, or `None` if it is larger than [`BODY_BYTES_MAX`].
    pub(crate) body: Option<Vec<u8>>,
}

impl Request {
    /// Returns the value of a header, or an empty string if the header is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers
            .iter()
            .find(|(field, _)| field.eq_ignore_ascii_case(name))
            .map_or("", |(_, value)| value)
    }
}

pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: String,
}

/// Handles the connections of `listener` in background threads until the program exits.
pub(crate) fn spawn(
    listener: TcpListener,
    handler: impl Fn(&Request) -> Response + Send + Sync + 'static,
) -> io::Result<()> {
    let handler = Arc::new(handler);
    let accept = move || {
        for stream in listener.incoming() {
            let handler = Arc::clone(&handler);
            let started = stream.and_then(|stream| {
                std::thread::Builder::new().spawn(move || exchange(&stream, &*handler))
            });
            if started.is_err() {
                // The process is out of threads or file descriptors until other connections close.
                #[expect(clippy::disallowed_methods, reason = "the web server runs in real time")]
                std::thread::sleep(Duration::from_millis(100));
            }
        }
    };
    std::thread::Builder::new().spawn(accept).map(drop)
}

fn exchange(mut stream: &TcpStream, handler: &impl Fn(&Request) -> Response) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_write_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    let request = read(&mut reader)?;
    let invalid = || Response {
        status: 400,
        headers: Vec::new(),
        body: "The request is not valid HTTP.".to_owned(),
    };
    let Response { status, headers, body } = request.as_ref().map_or_else(invalid, handler);
    let headers: String =
        headers.iter().flat_map(|(name, value)| [name, ": ", value, "\r\n"]).collect();
    let mut text = format!(
        "HTTP/1.1 {status} \r\n{headers}Connection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    if request.is_none_or(|request| request.method != "HEAD") {
        text.push_str(&body);
    }
    stream.write_all(text.as_bytes())?;
    stream.shutdown(Shutdown::Write)?;
    // Closing a socket that has unread input resets the connection, which can discard the response.
    io::copy(&mut reader.take(16 * BODY_BYTES_MAX), &mut io::sink()).map(drop)
}

/// Reads one request. Returns `None` if the request is invalid, and an error if the connection ends
/// first.
fn read(reader: &mut BufReader<&TcpStream>) -> io::Result<Option<Request>> {
    let mut head = Vec::new();
    let mut limited = reader.take(HEAD_BYTES_MAX);
    while !head.ends_with(b"\r\n\r\n") && !head.ends_with(b"\n\n") {
        if limited.read_until(b'\n', &mut head)? == 0 {
            return if limited.limit() == 0 {
                Ok(None)
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            };
        }
    }
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut parsed = httparse::Request::new(&mut headers);
    let (Ok(httparse::Status::Complete(_)), Some(method), Some(path)) =
        (parsed.parse(&head), parsed.method, parsed.path)
    else {
        return Ok(None);
    };
    let headers = parsed
        .headers
        .iter()
        .map(|header| (header.name.to_owned(), String::from_utf8_lossy(header.value).into_owned()));
    let mut request = Request {
        method: method.to_owned(),
        path: path.to_owned(),
        headers: headers.collect(),
        body: None,
    };
    // A browser states the length of every body that the page sends, so chunked bodies are not
    // supported.
    let length = match (request.header("Transfer-Encoding"), request.header("Content-Length")) {
        ("", "") => 0,
        ("", length) if let Ok(length) = length.parse::<u64>() => length,
        _ => return Ok(None),
    };
    if length <= BODY_BYTES_MAX {
        let mut body = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        reader.read_exact(&mut body)?;
        request.body = Some(body);
    }
    Ok(Some(request))
}
