//! The types that a field of an effect can have, and how each type is read and written.

use crate::error::ParseResult;
use crate::format::admin_commands::random_command_notation;
use crate::format::document::KeyItem;
use crate::parser::action::ActionKeys;
use crate::parser::disk_faults::{disk_failure, file, file_text};
use crate::parser::messages::{MESSAGES, api_by_name};
use crate::parser::response_faults::{response_fault, response_fault_text};
use crate::parser::scope::NamesInScope;
use crate::parser::{admin, releases, security, units};
use crate::{
    ADMIN_TIMEOUT, FileSpec, Holder, Literal, MessageSpec, ResponseFault, admin_command_text,
    disk_fault_name, format_time, permission_text,
};
use tribunal_model::config::Release;
use tribunal_model::context::Command;
use tribunal_model::event::DiskFault;
use tribunal_model::security::Acl;
use tribunal_model::time::Duration;

/// A fraction of all messages, in parts per million.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    pub ppm: u32,
}

impl Rate {
    const PPM_PER_PERCENT: u32 = 10_000;

    #[must_use]
    pub const fn from_percent(percent: u32) -> Self {
        Self { ppm: percent * Self::PPM_PER_PERCENT }
    }
}

/// A change of a wall clock in microseconds. A negative value sets the clock back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOffset {
    pub us: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    pub bytes: u64,
}

/// A user from `[[users]]` who can authenticate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    pub name: String,
}

pub(super) type Entries = Vec<(&'static str, Literal)>;

/// A field of an effect, which can be optional or span several keys.
pub(super) trait Field {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self>
    where
        Self: Sized;

    /// Returns the keys of the field, or `None` if a scenario cannot express its value.
    fn entries(&self, key: &'static str) -> Option<Entries>;

    /// Returns the text for `{field}` or `{field.part}`, or `None` if the field has no value.
    /// `spelling` is the text in the scenario file.
    fn placeholder(&self, spelling: Option<String>, part: &str) -> Option<String>;
}

/// The value of exactly one key.
trait Value: Sized {
    /// The value of an omitted key, if the field is not an `Option`.
    const DEFAULT: Option<Self> = None;

    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self>;

    /// Returns the value as a stored notation shows it if there is no spelling to keep.
    fn notation(&self) -> Option<String>;

    fn literal(&self) -> Option<Literal> {
        self.notation().map(Literal::from)
    }
}

impl<T: Value> Field for T {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self> {
        let value = Option::<T>::read(keys, key)?.or(T::DEFAULT);
        Ok(value.expect("a field without a default has a required key"))
    }

    fn entries(&self, key: &'static str) -> Option<Entries> {
        Some(vec![(key, self.literal()?)])
    }

    fn placeholder(&self, spelling: Option<String>, _: &str) -> Option<String> {
        spelling.or_else(|| self.notation())
    }
}

impl<T: Value> Field for Option<T> {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self> {
        keys.get(key).map(|item| T::parse(&item, keys.scope)).transpose()
    }

    fn entries(&self, key: &'static str) -> Option<Entries> {
        self.as_ref().map_or(Some(Vec::new()), |value| value.entries(key))
    }

    fn placeholder(&self, spelling: Option<String>, part: &str) -> Option<String> {
        self.as_ref()?.placeholder(spelling, part)
    }
}

/// A flag is written only if it is set. In a notation, it selects a pattern and has no text.
impl Field for bool {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self> {
        keys.get(key).map_or(Ok(false), |item| item.boolean())
    }

    fn entries(&self, key: &'static str) -> Option<Entries> {
        Some(if *self { vec![(key, true.into())] } else { Vec::new() })
    }

    fn placeholder(&self, _: Option<String>, _: &str) -> Option<String> {
        None
    }
}

/// The keys `api` and `responses`. The placeholder is either empty or begins with a space.
impl Field for Option<MessageSpec> {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self> {
        let Some(item) = keys.get(key) else {
            return match keys.get("responses") {
                Some(item) => Err(item
                    .error("`responses` requires `api`")
                    .help("for example, use api = \"alter-partition\", responses = true")),
                None => Ok(None),
            };
        };
        let api = api_by_name(item.raw_text()).expect("the schema lists only known APIs");
        Ok(Some(MessageSpec { api, is_response: bool::read(keys, "responses")? }))
    }

    fn entries(&self, key: &'static str) -> Option<Entries> {
        let Some(only) = self else { return Some(Vec::new()) };
        let mut entries = vec![(key, api_name(*only)?.into())];
        entries.extend(only.is_response.entries("responses")?);
        Some(entries)
    }

    fn placeholder(&self, _: Option<String>, _: &str) -> Option<String> {
        let Some(only) = self else { return Some(String::new()) };
        let suffix = if only.is_response { "-response" } else { "" };
        Some(format!(" {}{suffix}", api_name(*only)?))
    }
}

fn api_name(message: MessageSpec) -> Option<&'static str> {
    MESSAGES.iter().find(|(_, api)| *api == message.api).map(|(name, _)| *name)
}

/// A permission such as `shop write topic orders`, which has the parts `user` and `permission`.
impl Field for Vec<Acl> {
    fn read(keys: &ActionKeys<'_, '_>, key: &str) -> ParseResult<Self> {
        keys.get(key).map_or(Ok(Vec::new()), |item| security::revoked_acls(&item, keys.scope))
    }

    fn entries(&self, key: &'static str) -> Option<Entries> {
        let [acl] = self.as_slice() else { return None };
        Some(vec![(key, permission_text(acl).into())])
    }

    fn placeholder(&self, spelling: Option<String>, part: &str) -> Option<String> {
        let text = spelling.or_else(|| self.first().map(permission_text))?;
        let mut words = text.split_whitespace();
        let user = words.next()?;
        Some(if part == "user" { user.to_owned() } else { Vec::from_iter(words).join(" ") })
    }
}

impl Value for Duration {
    const DEFAULT: Option<Self> = Some(Self::ZERO);

    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        item.time()
    }

    fn notation(&self) -> Option<String> {
        Some(self.to_string())
    }

    fn literal(&self) -> Option<Literal> {
        Some((*self).into())
    }
}

impl Value for u32 {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        item.number(0, Self::MAX.into())
    }

    fn notation(&self) -> Option<String> {
        Some(self.to_string())
    }

    fn literal(&self) -> Option<Literal> {
        Some((*self).into())
    }
}

impl Value for i32 {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        item.number(Self::MIN.into(), Self::MAX.into())
    }

    fn notation(&self) -> Option<String> {
        Some(self.to_string())
    }

    fn literal(&self) -> Option<Literal> {
        Some((*self).into())
    }
}

impl Value for Rate {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        Ok(Self { ppm: item.percent()? })
    }

    fn notation(&self) -> Option<String> {
        let whole = self.ppm / Self::PPM_PER_PERCENT;
        let digits = format!("{whole}.{:04}", self.ppm % Self::PPM_PER_PERCENT);
        Some(digits.trim_end_matches('0').trim_end_matches('.').to_owned())
    }

    fn literal(&self) -> Option<Literal> {
        self.notation().map(Literal::number)
    }
}

impl Value for ClockOffset {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        Ok(Self { us: item.signed_duration()? })
    }

    fn notation(&self) -> Option<String> {
        Some(format!("{}ms", self.us / 1_000))
    }

    fn literal(&self) -> Option<Literal> {
        let sign = if self.us < 0 { "-" } else { "" };
        Some(format!("{sign}{}", format_time(Duration(self.us.unsigned_abs()))).into())
    }
}

impl Value for Size {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        Ok(Self { bytes: units::size(item)? })
    }

    fn notation(&self) -> Option<String> {
        Some(self.bytes.to_string())
    }

    fn literal(&self) -> Option<Literal> {
        i64::try_from(self.bytes).ok().map(Literal::from)
    }
}

impl Value for User {
    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self> {
        Ok(Self { name: scope.user(item)? })
    }

    fn notation(&self) -> Option<String> {
        Some(self.name.clone())
    }
}

impl Value for Vec<Holder> {
    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self> {
        scope.holders(item)
    }

    fn notation(&self) -> Option<String> {
        let [holder] = self.as_slice() else { return None };
        Some(holder.to_string())
    }
}

impl Value for DiskFault {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        Ok(disk_failure(item))
    }

    fn notation(&self) -> Option<String> {
        Some(disk_fault_name(*self).to_owned())
    }
}

impl Value for FileSpec {
    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self> {
        file(item, scope)
    }

    fn notation(&self) -> Option<String> {
        file_text(self)
    }
}

impl Value for Release {
    fn parse(item: &KeyItem<'_>, _: &NamesInScope) -> ParseResult<Self> {
        releases::release(item)
    }

    fn notation(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for ResponseFault {
    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self> {
        response_fault(item, scope)
    }

    fn notation(&self) -> Option<String> {
        response_fault_text(self)
    }
}

impl Value for Command {
    fn parse(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Self> {
        admin::command(item, &scope.cluster, ADMIN_TIMEOUT)
    }

    fn notation(&self) -> Option<String> {
        random_command_notation(self)
    }

    fn literal(&self) -> Option<Literal> {
        admin_command_text(self).map(Literal::from)
    }
}
