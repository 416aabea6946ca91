//! What the numbers of passwords stand for, see [`Secret`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use tribunal::security::{Credential, ScramMechanism, Secret};

use super::scram::{Keys, random_text};

/// Shared by all calls of a host, which has one thread.
#[derive(Default)]
pub(crate) struct Vault {
    /// Those of the scenario's users. Of one that a client has set there are only the keys.
    passwords: RefCell<BTreeMap<(String, Secret), String>>,
    keys: RefCell<BTreeMap<(String, Secret, ScramMechanism), Keys>>,
    stored: Cell<u32>,
}

impl Vault {
    pub fn choose(&self, user: &str, secret: Secret, password: String) {
        self.passwords.borrow_mut().insert((user.to_owned(), secret), password);
    }

    /// It is drawn when it is first needed, by a broker or for the files of clients.
    pub fn password(&self, user: &str, secret: Secret) -> String {
        self.passwords.borrow_mut().entry((user.to_owned(), secret)).or_insert_with(random_text).clone()
    }

    pub fn keys(&self, user: &str, mechanism: ScramMechanism, Credential { secret, iterations }: Credential) -> Keys {
        let derive =
            || Keys::of_password(mechanism, self.password(user, secret).as_bytes(), random_text().into_bytes(), iterations);
        self.keys.borrow_mut().entry((user.to_owned(), secret, mechanism)).or_insert_with(derive).clone()
    }

    /// Keeps what a client has made of a new password.
    pub fn store(&self, user: &str, keys: Keys) -> Credential {
        let secret = Secret(Secret::FIRST_OUTSIDE.0.saturating_add(self.stored.replace(self.stored.get().saturating_add(1))));
        let credential = Credential { secret, iterations: keys.iterations };
        self.keys.borrow_mut().insert((user.to_owned(), secret, keys.mechanism), keys);
        credential
    }
}
