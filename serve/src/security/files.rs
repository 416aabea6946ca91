//! The directory of credential and configuration files for clients. All certificates and keys use
//! PEM, which Java clients also support (KIP-651).
//!
//! | file | content |
//! |---|---|
//! | `ca.pem` | the CA certificate that signed all other certificates |
//! | `control.token` | the token of the control port, if that port is open |
//! | `USER.password` | the password, without a trailing newline |
//! | `USER.jwt` | the current OAuth bearer token, if the user has tokens instead of a password |
//! | `USER.crt`, `USER.key`, `USER.keystore.pem` | the user's certificate, the private key, and both combined for Java |
//! | `USER.properties`, `USER.conf` | the complete settings for Java clients and for librdkafka; named `client.properties` and `client.conf` if there are no users |
//!
//! Invariant: files are never overwritten in a directory that contains unrelated files, and each
//! file is replaced atomically.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use tribunal_core::time::Duration;
use tribunal_files::{Kind, PendingFile, read_text};

use super::tls::UserCertificate;
use super::{ClientSecurity, OAUTHBEARER, Protocol};

/// The marker file that identifies a directory managed by this module.
const MARKER_FILE: &str = ".tribunal";
const PASSWORD_MAX: u64 = 1_024;
/// The maximum size of a password file in bytes, including the whitespace around the password.
const PASSWORD_FILE_MAX: u64 = 4 * PASSWORD_MAX;

/// The paths of one user's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserFiles {
    pub authority: PathBuf,
    pub password: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub keystore: PathBuf,
    /// The complete settings for a Java client.
    pub properties: PathBuf,
    /// The complete settings for a librdkafka client.
    pub conf: PathBuf,
}

impl UserFiles {
    /// Returns the paths of a user's files, or of the anonymous client's files if `user` is `None`.
    #[must_use]
    pub fn new(directory: &Path, user: Option<&str>) -> Self {
        let user_path =
            |extension: &str| directory.join(format!("{}.{extension}", user.unwrap_or("client")));
        Self {
            authority: directory.join("ca.pem"),
            password: user_path("password"),
            certificate: user_path("crt"),
            key: user_path("key"),
            keystore: user_path("keystore.pem"),
            properties: user_path("properties"),
            conf: user_path("conf"),
        }
    }

    /// Returns the path of the user's current OAuth bearer token.
    #[must_use]
    pub fn token(&self) -> PathBuf {
        self.password.with_extension("jwt")
    }
}

pub(super) struct ClientDirectory {
    path: PathBuf,
    pub client_security: ClientSecurity,
    bootstrap: String,
}

fn io_error(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

impl ClientDirectory {
    pub fn open(
        path: &Path,
        client_security: ClientSecurity,
        bootstrap: &str,
    ) -> Result<Self, String> {
        let mut builder = fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(path).map_err(io_error(path))?;
        // Use absolute paths so that clients can find the files from any working directory.
        let path = std::path::absolute(path).map_err(io_error(path))?;
        if path.to_str().is_none_or(|text| text.contains(char::is_control)) {
            return Err(format!(
                "{path:?}: this path cannot be used in client configuration files"
            ));
        }
        let mut files =
            fs::read_dir(&path).map_err(io_error(&path))?.flatten().map(|entry| entry.path());
        if !path.join(MARKER_FILE).exists()
            && files.any(|file| file.extension().is_none_or(|extension| extension != "password"))
        {
            return Err(format!(
                "{} contains other files that might be overwritten: specify a new or empty \
                 directory",
                path.display()
            ));
        }
        write(
            &path.join(MARKER_FILE),
            "`tribunal serve` overwrites the files in this directory.\n",
        )?;
        Ok(Self { path, client_security, bootstrap: bootstrap.to_owned() })
    }

    /// Returns the password from the user's existing password file, if there is one.
    pub fn read_password(&self, user: &str) -> Result<Option<String>, String> {
        let path = UserFiles::new(&self.path, Some(user)).password;
        let text = match fs::File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => {
                file.and_then(|file| read_text(file, PASSWORD_FILE_MAX)).map_err(io_error(&path))?
            }
        };
        let password = text.trim();
        // Client libraries differ in how they escape other characters, both in configuration files
        // and in SCRAM.
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\".contains(&byte);
        if password.is_empty()
            || password.len() as u64 > PASSWORD_MAX
            || !password.bytes().all(is_plain)
        {
            return Err(format!(
                "{}: a password must have 1 to {PASSWORD_MAX} ASCII characters and must not \
                 contain spaces, \" or \\",
                path.display()
            ));
        }
        Ok(Some(password.to_owned()))
    }

    pub fn write_ca_certificate(&self, pem: &str) -> Result<(), String> {
        let files = UserFiles::new(&self.path, None);
        write(&files.authority, pem)?;
        if self.client_security.protocol == Protocol::Ssl {
            self.write_settings(&files, "", "")
        } else {
            Ok(())
        }
    }

    pub fn write_password(&self, user: &str, password: &str) -> Result<(), String> {
        let (files, mechanism) =
            (UserFiles::new(&self.path, Some(user)), self.client_security.mechanism);
        let module =
            if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
        let java = format!(
            "sasl.mechanism={mechanism}\n\
             sasl.jaas.config=org.apache.kafka.common.security.{module} required \
             username=\"{user}\" password=\"{password}\";\n"
        );
        self.write_settings(
            &files,
            &java,
            &format!(
                "sasl.mechanism={mechanism}\nsasl.username={user}\nsasl.password={password}\n"
            ),
        )?;
        renew(&files.password, password)
    }

    /// Writes a user's token. The settings make each library create and refresh its own unsecured
    /// tokens with the same lifetime, because neither library can reread an unsecured token from a
    /// file without a callback.
    pub fn write_token(&self, user: &str, token: &str, lifetime: Duration) -> Result<(), String> {
        let (files, seconds) =
            (UserFiles::new(&self.path, Some(user)), lifetime.as_millis().div_ceil(1_000));
        let java = format!(
            "sasl.mechanism={OAUTHBEARER}\nsasl.jaas.config=org.apache.kafka.common.security.\
             oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"{user}\" \
             unsecuredLoginLifetimeSeconds=\"{seconds}\";\n"
        );
        let librdkafka = format!(
            "sasl.mechanism={OAUTHBEARER}\nenable.sasl.oauthbearer.unsecure.jwt=true\n\
             sasl.oauthbearer.config=principal={user} lifeSeconds={seconds}\n"
        );
        self.write_settings(&files, &java, &librdkafka)?;
        renew(&files.token(), token)
    }

    pub fn write_certificate(
        &self,
        user: &str,
        UserCertificate { certificate, key }: &UserCertificate,
    ) -> Result<(), String> {
        let files = UserFiles::new(&self.path, Some(user));
        write(&files.key, key)?;
        write(&files.certificate, certificate)?;
        write(&files.keystore, &format!("{key}{certificate}"))?;
        let java = format!(
            "ssl.keystore.type=PEM\nssl.keystore.location={}\n",
            as_property(&files.keystore)
        );
        let librdkafka = format!(
            "ssl.certificate.location={}\nssl.key.location={}\n",
            files.certificate.display(),
            files.key.display()
        );
        self.write_settings(&files, &java, &librdkafka)
    }

    fn write_settings(
        &self,
        files: &UserFiles,
        java: &str,
        librdkafka: &str,
    ) -> Result<(), String> {
        let protocol = self.client_security.protocol;
        let common = format!(
            "bootstrap.servers={}\nsecurity.protocol={}\n",
            self.bootstrap,
            protocol.name()
        );
        let trust = |text: String| if protocol.has_tls() { text } else { String::new() };
        let java_trust = trust(format!(
            "ssl.truststore.type=PEM\nssl.truststore.location={}\n",
            as_property(&files.authority)
        ));
        write(&files.properties, &format!("{common}{java_trust}{java}"))?;
        write(
            &files.conf,
            &format!(
                "{common}{}{librdkafka}",
                trust(format!("ssl.ca.location={}\n", files.authority.display()))
            ),
        )
    }
}

/// Escapes a path for a Java properties file, which Java reads as ISO 8859-1.
fn as_property(path: &Path) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() && byte != b'\\' => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    path.to_string_lossy().encode_utf16().map(unit).collect()
}

/// Writes a file that only its owner can read.
fn write(path: &Path, text: &str) -> Result<(), String> {
    write_as(Kind::Generated("credentials"), path, text)
}

/// Like [`write()`], for a password or a token, whose previous value is of no use.
pub(super) fn renew(path: &Path, text: &str) -> Result<(), String> {
    write_as(Kind::Update, path, text)
}

fn write_as(kind: Kind, path: &Path, text: &str) -> Result<(), String> {
    let written = PendingFile::create_private(path, kind).and_then(|pending| {
        pending.file().write_all(text.as_bytes())?;
        pending.finish()
    });
    written.map_err(io_error(path))
}
