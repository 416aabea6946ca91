//! Maps the simulator's numeric password IDs ([`Secret`]) to real passwords and keys.

use std::cell::{Cell, RefCell};

use tribunal_core::security::{Credential, ScramMechanism, Secret};
use tribunal_core::sorted::SortedMap;

use super::scram::{Keys, random_hex};

/// The credential store that is shared by all requests to one cluster. The server is
/// single-threaded, so no locking is needed.
#[derive(Default)]
pub(crate) struct CredentialStore {
    /// The passwords of the scenario's users. For a password that a client has set, only the
    /// derived keys are known.
    passwords: RefCell<SortedMap<(String, Secret), String>>,
    keys: RefCell<SortedMap<(String, Secret, ScramMechanism), Keys>>,
    stored_count: Cell<u32>,
}

impl CredentialStore {
    pub fn set_password(&self, user: &str, secret: Secret, password: String) {
        self.passwords.borrow_mut().insert((user.to_owned(), secret), password);
    }

    /// Returns a user's password. The password is generated when a broker or a client file first
    /// needs it.
    pub fn password(&self, user: &str, secret: Secret) -> String {
        self.passwords
            .borrow_mut()
            .entry((user.to_owned(), secret))
            .or_insert_with(random_hex)
            .clone()
    }

    pub fn keys(
        &self,
        user: &str,
        mechanism: ScramMechanism,
        Credential { secret, iterations }: Credential,
    ) -> Keys {
        let derive = || {
            Keys::from_password(
                mechanism,
                self.password(user, secret).as_bytes(),
                random_hex().into_bytes(),
                iterations,
            )
        };
        self.keys
            .borrow_mut()
            .entry((user.to_owned(), secret, mechanism))
            .or_insert_with(derive)
            .clone()
    }

    /// Stores the keys for a password that a client has set.
    pub fn store(&self, user: &str, keys: Keys) -> Credential {
        let secret =
            Secret(Secret::FIRST_EXTERNAL.0.saturating_add(
                self.stored_count.replace(self.stored_count.get().saturating_add(1)),
            ));
        let credential = Credential { secret, iterations: keys.iterations };
        self.keys.borrow_mut().insert((user.to_owned(), secret, keys.mechanism), keys);
        credential
    }
}
