//! The server side of SCRAM (RFC 5802) without channel binding, as in Kafka. The hash functions come from `ring`.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use tribunal::security::ScramMechanism;

/// Returns 128 random bits as a hexadecimal string.
pub(super) fn random_text() -> String {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).expect("the operating system should provide random numbers");
    format!("{:032x}", u128::from_be_bytes(bytes))
}

/// The keys that a server stores for a password. The stored keys are sufficient to verify a client's proof but not to forge a
/// proof.
#[derive(Clone)]
pub(crate) struct Keys {
    pub mechanism: ScramMechanism,
    pub iterations: u32,
    salt: Vec<u8>,
    stored: Vec<u8>,
    server: Vec<u8>,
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
    pub fn of_password(mechanism: ScramMechanism, password: &[u8], salt: Vec<u8>, iterations: u32) -> Self {
        let (signing, derivation) = algorithms(mechanism);
        let mut salted = vec![0; signing.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN), &salt, password, &mut salted);
        Self::of_salted(mechanism, &salted, salt, iterations)
    }

    /// Derives the keys from a salted password, which admin clients send instead of the password itself (KIP-554).
    pub fn of_salted(mechanism: ScramMechanism, salted: &[u8], salt: Vec<u8>, iterations: u32) -> Self {
        let stored = hash(mechanism, &sign(mechanism, salted, b"Client Key"));
        Self { mechanism, iterations, salt, stored, server: sign(mechanism, salted, b"Server Key") }
    }

    pub(super) fn is_password(&self, password: &[u8]) -> bool {
        self.is_stored(&Self::of_password(self.mechanism, password, self.salt.clone(), self.iterations).stored)
    }

    /// Checks whether `key` equals the stored key by comparing their HMACs, because `ring` verifies an HMAC in constant time.
    fn is_stored(&self, key: &[u8]) -> bool {
        let signer = hmac::Key::new(algorithms(self.mechanism).0, &self.server);
        hmac::verify(&signer, key, hmac::sign(&signer, &self.stored).as_ref()).is_ok()
    }
}

/// The client's first message, such as `n,,n=alice,r=NONCE`.
pub(super) struct ClientFirst<'m> {
    pub user: String,
    /// The authorization ID, which is empty if the client acts as itself.
    pub acts_as: String,
    nonce: &'m str,
    /// The message without its GS2 header.
    bare: &'m str,
}

impl<'m> ClientFirst<'m> {
    pub fn read(message: &'m [u8]) -> Option<Self> {
        let (acts_as, bare) = std::str::from_utf8(message).ok()?.strip_prefix("n,")?.split_once(',')?;
        let acts_as = if acts_as.is_empty() { "" } else { acts_as.strip_prefix("a=")? };
        let mut parts = bare.split(',');
        let (user, nonce) = (parts.next()?.strip_prefix("n=")?, parts.next()?.strip_prefix("r=")?);
        let unescaped = |name: &str| name.replace("=2C", ",").replace("=3D", "=");
        (!nonce.is_empty()).then(|| Self { user: unescaped(user), acts_as: unescaped(acts_as), nonce, bare })
    }
}

/// A SCRAM exchange that is waiting for the client's proof.
pub(super) struct Challenge {
    keys: Keys,
    nonce: String,
    /// The first two SCRAM messages, which are inputs to the client's proof.
    so_far: String,
}

impl Challenge {
    /// Starts an exchange and returns it together with the server's first message.
    pub fn new(first: &ClientFirst<'_>, keys: Keys, own_nonce: &str) -> (Self, String) {
        let nonce = format!("{}{own_nonce}", first.nonce);
        let message = format!("r={nonce},s={},i={}", BASE64.encode(&keys.salt), keys.iterations);
        (Self { keys, nonce, so_far: format!("{},{message}", first.bare) }, message)
    }

    /// Returns the server's final message if the client's proof is valid.
    pub fn judge(&self, message: &[u8]) -> Option<String> {
        let (unproved, proof) = std::str::from_utf8(message).ok()?.rsplit_once(",p=")?;
        let nonce = unproved.strip_prefix("c=")?.split(',').nth(1)?.strip_prefix("r=")?;
        let (mechanism, signed) = (self.keys.mechanism, format!("{},{unproved}", self.so_far));
        let (proof, signature) = (BASE64.decode(proof).ok()?, sign(mechanism, &self.keys.stored, signed.as_bytes()));
        let client_key: Vec<u8> = proof.iter().zip(&signature).map(|(one, other)| one ^ other).collect();
        // The nonce must match exactly. Kafka therefore rejects old versions of librdkafka, which repeat the client's part.
        let is_proved = nonce == self.nonce && proof.len() == signature.len() && self.keys.is_stored(&hash(mechanism, &client_key));
        is_proved.then(|| format!("v={}", BASE64.encode(sign(mechanism, &self.keys.server, signed.as_bytes()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the example from RFC 7677, section 3.
    #[test]
    fn the_exchange_of_the_standard_is_accepted_and_no_other() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("it is Base64");
        let keys = Keys::of_password(ScramMechanism::Sha256, b"pencil", salt, 4_096);
        assert!(keys.is_password(b"pencil") && !keys.is_password(b"pencils"));
        let first = ClientFirst::read(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("it is well formed");
        let (challenge, _) = Challenge::new(&first, keys.clone(), "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        assert_eq!(challenge.judge(last.as_bytes()).as_deref(), Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
        assert_eq!(challenge.judge(last.replace("p=d", "p=e").as_bytes()), None);
        let suffix = Challenge { nonce: challenge.nonce.split_at(4).1.to_owned(), ..challenge };
        assert_eq!(suffix.judge(last.as_bytes()), None, "a valid proof with a longer nonce is rejected");
        assert_eq!(Challenge::new(&first, keys, "another").0.judge(last.as_bytes()), None, "a proof is good for one exchange");
    }
}
