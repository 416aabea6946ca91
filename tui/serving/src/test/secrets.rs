//! Removes the secrets from a command line, which reports, results files and JUnit XML repeat.
//!
//! A secret is the value of an option, a variable or a header whose name suggests one, the password
//! in a URL, or a word that looks like a generated token. A word with spaces can be the argument of
//! `sh -c`, so it is searched as a separate command.

use std::path::Path;

use tribunal_console::files::quoted;
use tribunal_core::config::known::HIDDEN;

/// The fragments that make a name the name of a secret.
const SECRET_FRAGMENTS: [&str; 9] = [
    "passw",
    "passphrase",
    "secret",
    "token",
    "credential",
    "authorization",
    "jaas",
    "cookie",
    "user.info",
];
/// The endings that do so, although longer words contain them.
const SECRET_ENDINGS: [&str; 5] = ["key", "pass", "pwd", "auth", "pin"];
/// The endings of a name whose value only says where a secret is.
const LOCATION_ENDINGS: [&str; 4] = ["file", "path", "dir", "location"];
const TOKEN_LENGTH_MIN: usize = 20;

/// Returns the words of a command with `[hidden]` in place of each secret.
pub(super) fn without_secrets(words: &[String]) -> Vec<String> {
    let mut previous = "";
    let mut visible = Vec::new();
    for word in words {
        let is_value = !word.starts_with("--") && !Path::new(word).exists();
        let is_secret = is_value && introduces_secret(previous, word);
        visible.push(if is_secret { HIDDEN.to_owned() } else { word_without_secrets(word) });
        previous = word;
    }
    visible
}

/// Like [`without_secrets`], for one word, such as `PASSWORD=x` or a whole shell command.
pub(super) fn word_without_secrets(word: &str) -> String {
    for separator in ["=", ": "] {
        let Some((name, value)) = word.split_once(separator) else { continue };
        // After a space, a variable is followed by the command that it is for.
        let is_command = separator == "=" && name == name.to_uppercase() && value.contains(' ');
        if name.contains(char::is_whitespace) || is_command {
            continue;
        }
        let value = if is_secret_name(name) { HIDDEN } else { &without_later_secrets(value) };
        return format!("{}{separator}{value}", without_later_secrets(name));
    }
    without_later_secrets(word)
}

/// Hides the secrets in a text that does not start with the name of a secret.
fn without_later_secrets(text: &str) -> String {
    if text.contains(char::is_whitespace) {
        let words = shlex::split(text)
            .unwrap_or_else(|| text.split_whitespace().map(str::to_owned).collect());
        return command_without_secrets(text, &words);
    }
    if is_token(text) {
        return HIDDEN.to_owned();
    }
    // A URL, a connection string and JSON can hold several settings.
    let settings = text.split_inclusive(['?', '&', ';', ',']).map(|setting| {
        let end = setting.trim_end_matches(['?', '&', ';', ',']).len();
        match setting.find('=').or(setting.find("\":").map(|quote| quote + 1)) {
            Some(at) if is_secret_name(&setting[..at]) => {
                format!("{}{HIDDEN}{}", &setting[..=at], &setting[end..])
            }
            _ => setting.to_owned(),
        }
    });
    without_url_password(&settings.collect::<String>())
}

/// Keeps the spelling of a command that has no secret.
fn command_without_secrets(text: &str, words: &[String]) -> String {
    // Searching a text that does not split would never end.
    if words == [text] {
        return text.to_owned();
    }
    let visible = without_secrets(words);
    if visible == words {
        return text.to_owned();
    }
    visible.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

fn introduces_secret(previous: &str, word: &str) -> bool {
    match previous {
        // These options also name a port or a user without a password.
        "-p" | "-P" => word.parse::<u16>().is_err(),
        "-u" | "--user" => word.contains(':'),
        _ if previous.contains('=') => false,
        _ => (previous.starts_with('-') || previous.ends_with(':')) && is_secret_name(previous),
    }
}

fn is_secret_name(name: &str) -> bool {
    let name = name.trim_end_matches([':', '"']).to_lowercase();
    let ends_with = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    let has_fragment = SECRET_FRAGMENTS.iter().any(|fragment| name.contains(fragment));
    (has_fragment || ends_with(&SECRET_ENDINGS)) && !ends_with(&LOCATION_ENDINGS)
}

/// Returns whether a word has a long run of letters and digits, as a name or a path rarely does.
fn is_token(word: &str) -> bool {
    let is_random = |run: &str| {
        run.len() >= TOKEN_LENGTH_MIN
            && run.contains(|character: char| character.is_ascii_digit())
            && run.contains(|character: char| character.is_ascii_alphabetic())
    };
    word.split(|character: char| !character.is_ascii_alphanumeric()).any(is_random)
        && !Path::new(word).exists()
}

fn without_url_password(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let Some((user, host)) = rest.rsplit_once('@') else { return text.to_owned() };
    // Without a password, the user is often a token.
    let name = user.split_once(':').map(|(name, _)| format!("{name}:")).unwrap_or_default();
    format!("{scheme}://{name}{HIDDEN}@{host}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(command: &str) -> Vec<String> {
        shlex::split(command).expect("the quotes are balanced")
    }

    #[test]
    fn hides_secrets() {
        for command in [
            "app --password CANARY",
            "app --db-pass=CANARY",
            "app --api-key 'two CANARY'",
            "app --password='two CANARY'",
            "app -p CANARY",
            "java -Dspring.datasource.password=CANARY -jar app.jar",
            "env PGPASSWORD=CANARY app",
            "kcat -X sasl.password=CANARY",
            "app --set=sasl.password=CANARY",
            "app -X 'sasl.jaas.config=Module required password=\"CANARY\";'",
            "app postgres://shop:CANARY@db/shop",
            "app --url=jdbc:postgresql://db/shop?user=shop&password=CANARY&ssl=true",
            "app 'Server=db;Pwd=CANARY;Port=1'",
            "app '{\"user\":\"shop\",\"token\":\"CANARY\"}'",
            "app '{\"user\": \"shop\", \"token\": \"CANARY\"}'",
            "curl -H 'Authorization: Bearer CANARY' -u shop:CANARY",
            "sh -c 'TOKEN=CANARY app --secret CANARY | tee log'",
            "app ghp_CANARY0123456789abcdefghij",
        ] {
            let visible = without_secrets(&words(command)).join(" ");
            assert!(!visible.contains("CANARY") && visible.contains(HIDDEN), "{visible}");
        }
    }

    #[test]
    fn keeps_ordinary_arguments() {
        for command in [
            "python3 packer.py careless --group packers -p 8080",
            "app --key-file client.pem --key-serializer string --no-auth --verbose",
            "sh -c 'A=1  app \"x y\" && other http://localhost:8080/a?b=c'",
            "app 'it'\"'\"'s open' 'a\u{a0}b'",
        ] {
            assert_eq!(without_secrets(&words(command)), words(command));
        }
    }
}
