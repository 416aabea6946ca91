//! The server side of SCRAM (RFC 5802) without channel binding, as in Kafka. The hash functions
//! come from `ring`.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use tribunal_core::security::ScramMechanism;

/// Returns 128 random bits as a hexadecimal string.
pub(super) fn random_hex() -> String {
    let mut bytes = [0; 16];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("the operating system should provide random numbers");
    format!("{:032x}", u128::from_be_bytes(bytes))
}

/// The keys that a server stores for a password. The stored keys are sufficient to verify a
/// client's proof but not to forge a proof.
#[derive(Clone)]
pub(crate) struct Keys {
    pub mechanism: ScramMechanism,
    pub iterations: u32,
    salt: Vec<u8>,
    stored_key: Vec<u8>,
    server_key: Vec<u8>,
}

fn algorithms(mechanism: ScramMechanism) -> (hmac::Algorithm, pbkdf2::Algorithm) {
    match mechanism {
        ScramMechanism::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
        ScramMechanism::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
    }
}

fn sign(mechanism: ScramMechanism, key: &[u8], text: &[u8]) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(algorithms(mechanism).0, key), text).as_ref().to_vec()
}

fn hash(mechanism: ScramMechanism, bytes: &[u8]) -> Vec<u8> {
    digest::digest(algorithms(mechanism).0.digest_algorithm(), bytes).as_ref().to_vec()
}

impl Keys {
    pub fn from_password(
        mechanism: ScramMechanism,
        password: &[u8],
        salt: Vec<u8>,
        iterations: u32,
    ) -> Self {
        let (signing, derivation) = algorithms(mechanism);
        let mut salted = vec![0; signing.digest_algorithm().output_len()];
        pbkdf2::derive(
            derivation,
            NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN),
            &salt,
            password,
            &mut salted,
        );
        Self::from_salted(mechanism, &salted, salt, iterations)
    }

    /// Derives the keys from a salted password, which admin clients send instead of the password
    /// itself (KIP-554).
    pub fn from_salted(
        mechanism: ScramMechanism,
        salted: &[u8],
        salt: Vec<u8>,
        iterations: u32,
    ) -> Self {
        let stored_key = hash(mechanism, &sign(mechanism, salted, b"Client Key"));
        Self {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key: sign(mechanism, salted, b"Server Key"),
        }
    }

    pub(super) fn matches_password(&self, password: &[u8]) -> bool {
        self.matches_stored_key(
            &Self::from_password(self.mechanism, password, self.salt.clone(), self.iterations)
                .stored_key,
        )
    }

    /// Checks whether `key` equals the stored key by comparing their HMACs, because `ring` verifies
    /// an HMAC in constant time.
    fn matches_stored_key(&self, key: &[u8]) -> bool {
        let signer = hmac::Key::new(algorithms(self.mechanism).0, &self.server_key);
        hmac::verify(&signer, key, hmac::sign(&signer, &self.stored_key).as_ref()).is_ok()
    }
}

/// The client's first message, such as `n,,n=alice,r=NONCE`.
pub(super) struct ClientFirst<'m> {
    pub user: String,
    /// The authorization ID, which is empty if the client acts as itself.
    pub authzid: String,
    nonce: &'m str,
    /// The message without its GS2 header.
    bare: &'m str,
}

impl<'m> ClientFirst<'m> {
    pub fn parse(message: &'m [u8]) -> Option<Self> {
        let (authzid, bare) =
            std::str::from_utf8(message).ok()?.strip_prefix("n,")?.split_once(',')?;
        let authzid = if authzid.is_empty() { "" } else { authzid.strip_prefix("a=")? };
        let mut parts = bare.split(',');
        let (user, nonce) = (parts.next()?.strip_prefix("n=")?, parts.next()?.strip_prefix("r=")?);
        let unescaped = |name: &str| name.replace("=2C", ",").replace("=3D", "=");
        (!nonce.is_empty()).then(|| Self {
            user: unescaped(user),
            authzid: unescaped(authzid),
            nonce,
            bare,
        })
    }
}

/// A SCRAM exchange that is waiting for the client's proof.
pub(super) struct Challenge {
    keys: Keys,
    nonce: String,
    /// The first two SCRAM messages, which are inputs to the client's proof.
    transcript: String,
}

impl Challenge {
    /// Starts an exchange and returns it together with the server's first message.
    pub fn new(first: &ClientFirst<'_>, keys: Keys, server_nonce: &str) -> (Self, String) {
        let nonce = format!("{}{server_nonce}", first.nonce);
        let message = format!("r={nonce},s={},i={}", BASE64.encode(&keys.salt), keys.iterations);
        (Self { keys, nonce, transcript: format!("{},{message}", first.bare) }, message)
    }

    /// Returns the server's final message if the client's proof is valid.
    pub fn verify(&self, message: &[u8]) -> Option<String> {
        let (without_proof, proof) = std::str::from_utf8(message).ok()?.rsplit_once(",p=")?;
        let nonce = without_proof.strip_prefix("c=")?.split(',').nth(1)?.strip_prefix("r=")?;
        let (mechanism, auth_message) =
            (self.keys.mechanism, format!("{},{without_proof}", self.transcript));
        let (proof, signature) = (
            BASE64.decode(proof).ok()?,
            sign(mechanism, &self.keys.stored_key, auth_message.as_bytes()),
        );
        let client_key: Vec<u8> = proof.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
        // The nonce must match exactly. Kafka therefore rejects old versions of librdkafka, which
        // repeat the client's part.
        let is_valid = nonce == self.nonce
            && proof.len() == signature.len()
            && self.keys.matches_stored_key(&hash(mechanism, &client_key));
        is_valid.then(|| {
            format!(
                "v={}",
                BASE64.encode(sign(mechanism, &self.keys.server_key, auth_message.as_bytes()))
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the example from RFC 7677, section 3.
    #[test]
    fn verifies_rfc_7677_example() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("the salt is valid Base64");
        let keys = Keys::from_password(ScramMechanism::Sha256, b"pencil", salt, 4_096);
        assert!(keys.matches_password(b"pencil") && !keys.matches_password(b"pencils"));
        let first = ClientFirst::parse(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO")
            .expect("the client-first message is valid");
        let (challenge, _) = Challenge::new(&first, keys.clone(), "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                    p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        assert_eq!(
            challenge.verify(last.as_bytes()).as_deref(),
            Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
        );
        assert_eq!(challenge.verify(last.replace("p=d", "p=e").as_bytes()), None);
        let suffix = Challenge { nonce: challenge.nonce.split_at(4).1.to_owned(), ..challenge };
        assert_eq!(
            suffix.verify(last.as_bytes()),
            None,
            "a valid proof with a longer nonce is rejected"
        );
        assert_eq!(
            Challenge::new(&first, keys, "another").0.verify(last.as_bytes()),
            None,
            "a proof is valid for only one exchange"
        );
    }
}
