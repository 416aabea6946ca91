//! Tests `tribunal open` by sending the HTTP requests that a browser would send.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use tribunal_tests::quick_or;

use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::PipedProcess;

struct Program {
    /// The pipe stays open, because the program exits when its standard output is closed.
    _process: PipedProcess,
    /// The server's address, in the form `127.0.0.1:PORT`.
    host: String,
    fragment: String,
}

impl Program {
    fn start(arguments: &[&str]) -> Self {
        let mut process =
            PipedProcess::start(program(["open"]).args(arguments).arg("--no-browser"));
        let address = process.line();
        let address = address.strip_prefix("http://").expect("the address starts with http://");
        let (host, fragment) = address.split_once('/').expect("the address has a path");
        Self { _process: process, host: host.to_owned(), fragment: fragment.to_owned() }
    }

    /// Sends a request and returns the response, including its status line and headers.
    fn send_request(&self, line: &str, headers: &[(&str, &str)], body: &str) -> String {
        let mut stream = TcpStream::connect(&self.host).expect("the server accepts connections");
        let headers: String =
            headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let length = body.len();
        // The write can fail, because the server may reject a large body without reading it.
        let _ = write!(
            stream,
            "{line} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n\
             {body}"
        );
        let mut response = Vec::new();
        let _ = stream.read_to_end(&mut response);
        String::from_utf8_lossy(&response).into_owned()
    }

    fn post(&self, body: &str) -> String {
        let origin = format!("http://{}", self.host);
        self.send_request("POST /ask/tab", &[("Host", &self.host), ("Origin", &origin)], body)
    }
}

fn has_status(response: &str, status: u16) -> bool {
    response.starts_with(&format!("HTTP/1.1 {status} "))
}

#[test]
fn serves_only_same_origin_requests() {
    let program =
        Program::start(&["06-lost-ack", "--seed", "7", "--at", "1.3s", "--view", "messages"]);
    assert_eq!(program.fragment, "#06-lost-ack?seed=0x7&at=1.3s&view=messages");
    let host = program.host.as_str();
    for (path, part) in [
        ("/", "<title>Tribunal</title>"),
        ("/main.js", "from \"./runs.js\""),
        ("/exercises.js", "export "),
        ("/terminal.css", "--leader"),
    ] {
        let response = program.send_request(&format!("GET {path}"), &[("Host", host)], "");
        assert!(has_status(&response, 200) && response.contains(part), "{path}: {response}");
    }
    let open = format!("{{\"do\":\"open\",\"link\":\"{}\"}}", program.fragment);
    let reply = program.post(&open);
    assert!(
        has_status(&reply, 200) && reply.contains("tribunal watch 06-lost-ack --seed 0x7 --at"),
        "{reply}"
    );

    assert!(
        has_status(&program.send_request("GET /", &[("Host", "example.com")], ""), 403),
        "a foreign Host header is rejected"
    );
    let other = [("Host", host), ("Origin", "http://example.com")];
    assert!(
        has_status(&program.send_request("POST /ask/tab", &other, &open), 403),
        "a foreign Origin header is rejected"
    );
    assert!(
        has_status(&program.send_request("POST /ask/tab", &[("Host", host)], &open), 403),
        "a POST without an Origin header is rejected"
    );
    assert!(has_status(&program.send_request("GET /etc/passwd", &[("Host", host)], ""), 404));
    assert!(has_status(&program.post(&" ".repeat((48 << 20) + 1)), 413));
    assert!(has_status(&program.post("\u{0}"), 200), "the server survives a malformed request");
}

#[test]
fn opens_file_and_reports_errors_before_serving() {
    let directory = Directory::empty();
    let file = directory.path("calm.toml");
    std::fs::write(&file, "name = \"calm\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\n")
        .expect("the file can be created");
    let name = file.to_str().expect("the path is UTF-8");
    {
        let program = Program::start(&[name]);
        let reply = program.post(&format!("{{\"do\":\"open\",\"link\":\"{}\"}}", program.fragment));
        assert!(reply.contains("calm.toml") && reply.contains("toml="), "{reply}");
    }
    std::fs::write(&file, "name = \"calm\"\nduration = \"soon\"\n").expect("the file is writable");
    let output = program(["open", name, "--no-browser"]).output().expect("the program runs");
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("calm.toml:2:"));
}

#[test]
fn animation_uses_settings_from_its_url() {
    let program = Program::start(&["picture"]);
    assert_eq!(program.fragment.trim_start_matches('#'), "picture");
    let post = |is_all: bool| {
        let acks = if is_all { "all" } else { "1" };
        program.post(&format!(
            "{{\"do\":\"picture\",\"about\":{{\"address\":\"picture?acks={acks}\"}}}}"
        ))
    };
    assert!(post(false).contains("Bob’s order is lost"), "{}", post(false));
    assert!(post(true).contains("Bob’s order is safe"), "{}", post(true));
}

#[test]
fn port_can_be_chosen() {
    let first = Program::start(&[]);
    let (_, port) = first.host.split_once(':').expect("the address has a port");
    let port = port.to_owned();
    let port_in_use = program(["open", "--no-browser", "--port", &port]).output();
    assert_eq!(port_in_use.expect("the program starts").status.code(), Some(2));
    drop(first);
    assert_eq!(Program::start(&["--port", &port]).host, format!("127.0.0.1:{port}"));
}

#[test]
fn unused_connections_do_not_delay_request() {
    // Only the first burst of connections could find a server with too few threads, so each attempt
    // starts a new server.
    for _ in 0..quick_or(1, 5) {
        let program = Program::start(&[]);
        let mut streams: Vec<TcpStream> = (0..12)
            .map(|_| TcpStream::connect(&program.host).expect("the server accepts connections"))
            .collect();
        for stream in streams.iter_mut().rev() {
            stream
                .set_read_timeout(Some(std::time::Duration::from_secs(50)))
                .expect("the read timeout can be set");
            write!(stream, "GET /page.css HTTP/1.1\r\nHost: {}\r\n\r\n", program.host)
                .expect("the request can be sent");
            let mut status = [0; 12];
            stream.read_exact(&mut status).expect("the server responds");
            assert_eq!(&status, b"HTTP/1.1 200");
        }
    }
}

#[test]
fn invalid_requests_are_rejected() {
    let program = Program::start(&[]);
    let host = ("Host", program.host.as_str());
    let long = "x".repeat(70_000);
    for (line, header) in
        [("GET", host), ("GET /", ("Cookie", &long)), ("GET /", ("Content-Length", "-1"))]
    {
        assert!(
            has_status(&program.send_request(line, &[host, header], ""), 400),
            "{line} with {}",
            header.0
        );
    }
    assert!(has_status(&program.send_request("GET /", &[host], ""), 200));
}
