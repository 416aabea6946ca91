//! A macro that generates a configuration struct from a list of keys, with defaults for each
//! profile and access by key name.

use thiserror::Error;

/// A configuration key that the simulator models. Code names one by its field, as in
/// `ProducerConfig::KEY.acks`, so a misspelled key does not compile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct KafkaKey(&'static str);

impl KafkaKey {
    pub(super) const fn declared(name: &'static str) -> Self {
        Self(name)
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }
}

impl From<&Key> for KafkaKey {
    fn from(key: &Key) -> Self {
        Self(key.name)
    }
}

impl std::fmt::Display for KafkaKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0)
    }
}

/// An error from setting a configuration key.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The simulator does not model a configuration key with this name.
    #[error("unknown key `{0}`")]
    UnknownKey(String),
    #[error("`{key}` cannot be `{value}`: {why}")]
    BadValue {
        key: &'static str,
        /// The rejected value.
        value: String,
        /// A description of the valid values.
        why: String,
    },
}

/// A configuration key that the simulator models.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    pub name: &'static str,
    /// The doc comment of the field.
    pub doc: &'static str,
    /// The default in Kafka.
    pub kafka: &'static str,
    /// The default in the `fast` profile.
    pub fast: &'static str,
    /// The inclusive bounds of a numeric configuration value.
    pub range: Option<(i64, i64)>,
}

/// The maximum value of Kafka's `int` type.
pub const INT: i64 = i32::MAX as i64;
/// The maximum value of Kafka's `long` type.
pub const LONG: i64 = i64::MAX;
/// The maximum value of Kafka's `short` type.
pub const SHORT: i64 = i16::MAX as i64;

/// Returns the range given in a key's declaration, if any.
pub(super) const fn bounds(declared: &[(i64, i64)]) -> Option<(i64, i64)> {
    match declared {
        [range, ..] => Some(*range),
        [] => None,
    }
}

/// Expands the upper bound of a range, which is either a number or the name of a constant in this
/// module.
macro_rules! upper_bound {
    ($name:ident) => {
        $crate::config::declare::$name
    };
    ($number:literal) => {
        $number
    };
}

/// Declares a configuration struct. Each entry has a doc comment and the form
/// `"kafka.key" field: Type = "Kafka's default" | "default in fast" in 1..=INT`. Only numeric keys
/// have a range. An optional `simulated` block declares a field that has no key in Kafka.
macro_rules! config {
    (
        $(#[doc = $struct_doc:literal])+
        $name:ident {
            $($(#[doc = $doc:literal])+ $key:literal $field:ident: $type:ty = $kafka:literal | $fast:literal $(in $low:literal..=$high:tt)?),* $(,)?
        }
        $(simulated { $(#[doc = $own_doc:literal])+ $own:ident: $own_type:ty })?
    ) => {
        $(#[doc = $struct_doc])+
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name { $($(#[doc = $doc])+ pub $field: $type,)* $($(#[doc = $own_doc])+ pub $own: $own_type)? }

        /// The typed key of each field.
        pub struct Keys { $(pub $field: $crate::config::KafkaKey),* }

        impl $name {
            /// The typed key of each field, for changes to a scenario.
            #[doc(hidden)]
            pub const KEY: Keys = Keys { $($field: $crate::config::KafkaKey::declared($key)),* };

            /// All configuration keys that the simulator models.
            pub const KEYS: &[$crate::config::Key] = &[$($crate::config::Key {
                name: $key,
                doc: concat!($($doc),+),
                kafka: $kafka,
                fast: $fast,
                range: $crate::config::declare::bounds(&[$(($low, $crate::config::declare::upper_bound!($high)))?]),
            }),*];

            /// Returns the default configuration for a profile.
            #[must_use]
            pub fn of(profile: $crate::config::Profile) -> Self {
                let pick = |kafka, fast| match profile {
                    $crate::config::Profile::Kafka => kafka,
                    $crate::config::Profile::Fast => fast,
                };
                Self { $($field: $crate::config::Value::parse(pick($kafka, $fast)).expect("the declared defaults are valid"),)* $($own: Default::default())? }
            }

            /// Returns the value of a configuration key as text, or `None` if the simulator does
            /// not model the key.
            #[must_use]
            pub fn get(&self, key: &str) -> Option<String> {
                match key {
                    $($key => Some($crate::config::Value::text(&self.$field)),)*
                    _ => None,
                }
            }

            /// Sets a configuration key from its text value. Returns a
            /// [`ConfigError`](crate::config::ConfigError) if the key is unknown or the value is
            /// invalid.
            pub fn set(&mut self, key: &str, value: &str) -> Result<(), $crate::config::ConfigError> {
                match key {
                    $($key => {
                        self.$field = $crate::config::Value::parse(value).map_err(|why| {
                            $crate::config::ConfigError::BadValue { key: $key, value: value.to_owned(), why }
                        })?;
                        Ok(())
                    })*
                    _ => Err($crate::config::ConfigError::UnknownKey(key.to_owned())),
                }
            }
        }
    };
}

pub(super) use {config, upper_bound};
